-- Asks Préau's gate whether a user has a session. The answer is in two variables of the transaction:
--   txn.preau         status of the gate: 204 with a session, 401 without, another if none answered
--   txn.preau_cookie  new cookie for the browser, if there is one
local URL = "http://127.0.0.1/preau/auth"
-- The section `listen gates` of haproxy.cfg.
local GATES = "abns@preau-gates"

-- Headers that describe the body or the connection. The gate gets all others: an operator can name
-- any of them as a credential.
local SKIPPED = { ["connection"] = true, ["content-length"] = true, ["expect"] = true,
    ["keep-alive"] = true, ["te"] = true, ["transfer-encoding"] = true, ["upgrade"] = true }

core.register_action("preau", { "http-req" }, function(txn)
    local before = txn:get_var("txn.is_relayed") and "unknown, " or ""
    local headers = {
        ["x-forwarded-for"] = { before .. txn.sf:src() },
        ["x-original-uri"] = { txn.sf:pathq() },
        ["x-original-method"] = { txn.sf:method() },
    }
    for name, values in pairs(txn.http:req_get_headers()) do
        if not SKIPPED[name] and not headers[name] then
            local list = {}
            for i = 0, #values do
                list[i + 1] = values[i]
            end
            headers[name] = list
        end
    end

    local request = { url = URL, dst = GATES, headers = headers, timeout = 11000 }
    local answer = core.httpclient():get(request)
    txn:set_var("txn.preau", answer and answer.status or 0)
    local cookie = answer and answer.headers and answer.headers["set-cookie"]
    if cookie then
        txn:set_var("txn.preau_cookie", cookie[0])
    end
end, 0)
