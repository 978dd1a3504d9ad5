"""Middleware for WSGI and ASGI. It carries a request to a gate, and the verdict back."""

import hmac
import os
import re
import time
from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any
from urllib.parse import quote

from ._gates import (
    ConnectError,
    File,
    Gates,
    InvalidError,
    Json,
    Option,
    RefusedError,
    kept_during,
    log,
    text_of,
    user_key,
)

MAX_BODY_BYTES = 16_384  # of a form of the waiting page
MAX_PROOFS = 20_000
ANONYMOUS_REQUESTS = 20
PASS: Json = {"passes": True, "headers": [], "ends_in_s": None}
UNAVAILABLE: Json = {
    "passes": False,
    "status": 503,
    "headers": [
        "retry-after: 5",
        "cache-control: no-store",
        "content-type: text/plain; charset=utf-8",
    ],
    "body": "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n"
    "The portal is unavailable for the moment. Please try again shortly.\n",
}
INVALID: Json = {
    "passes": False,
    "status": 400,
    "headers": ["cache-control: no-store", "content-type: text/plain; charset=utf-8"],
    "body": "Cette requête est trop longue ou incorrecte.\nThis request is too long or invalid.\n",
}

Request = MutableMapping[str, Any]  # WSGI's environ, or ASGI's scope
Callback = Callable[[Any], Any]


class _Guard:
    def __init__(
        self,
        app: Any,
        *,
        user: Callback,
        user_class: Callback = lambda _: None,
        at_work: Callback = lambda _: None,
        starts_work: Callback = lambda _: False,
        when_unavailable: str = "refuse",
        gates: Option = None,
        secret_file: File | None = None,
        ca_file: File | None = None,
        connect_timeout_ms: int = 1000,
        timeout_ms: int = 5000,
        **local: Option,
    ) -> None:
        """Guards `app`. Each callback gets the request; without a user, it passes.

        Raises ValueError or TypeError for a wrong option, ConnectError if no local gate can start.
        """
        if when_unavailable not in ("admit", "refuse"):
            cure = 'expected "admit" or "refuse"'
            raise ValueError(f"when_unavailable: {when_unavailable!r} given, {cure}")
        calls = {"user": user, "user_class": user_class, "at_work": at_work}
        for name, call in (calls | {"starts_work": starts_work}).items():
            if not callable(call):
                raise TypeError(f"{name}: {call!r} given, expected a function of the request")
        times = {"connect_timeout_ms": connect_timeout_ms, "timeout_ms": timeout_ms}
        for name, ms in times.items():
            if not isinstance(ms, int | float) or not ms > 0:
                raise ValueError(f"{name}: {ms!r} given, expected milliseconds above 0")
        self.app, self._admits = app, when_unavailable == "admit"
        self._user, self._user_class = user, user_class
        self._at_work, self._starts_work = at_work, starts_work
        named = {"GATES": gates, "SECRET_FILE": secret_file, "CA_FILE": ca_file}
        gates, secret, ca = (text_of(v or os.environ.get(f"PREAU_{k}")) for k, v in named.items())
        self._gates = Gates(local, gates, secret, ca, (connect_timeout_ms / 1e3, timeout_ms / 1e3))
        self._use_secret()
        self._proofs: dict[tuple[str, str], str] = {}  # of clients that keep no cookie of ours
        self._anonymous = 0

    def _use_secret(self) -> None:
        self._secret = self._gates.secret
        self._mac = hmac.new(self._secret.encode(), digestmod="sha256")
        self._cookie = f"preau-{self._sign('cookie')[:8]}="

    def _key(self, user: Any) -> str:
        if user and user != "0":
            self._anonymous = ANONYMOUS_REQUESTS
            return user_key(user)
        self._anonymous += 1
        if self._anonymous == ANONYMOUS_REQUESTS:
            log.warning("no user in the first %d requests; check `user`", ANONYMOUS_REQUESTS)
        return ""

    def _recall(self, key: str, cookies: str, at_work: Any) -> tuple[str, bool]:
        """Returns the user's valid proof, and whether it spares a call."""
        if self._secret != self._gates.secret:
            self._use_secret()  # a local gate has started anew
        proof = cookies.partition(self._cookie)[2].partition(";")[0]
        proof = proof or self._proofs.get((key, cookies), "")
        mac, _, rest = proof.partition("~")
        if not (proof.isascii() and hmac.compare_digest(mac, self._sign(f"{key}~~{rest}"))):
            return "", False
        made, fresh, _, work, _ = rest.split("~")
        is_known = at_work is None or work == str(int(bool(at_work)))
        return proof, is_known and int(made) <= time.time() < int(fresh)

    def _sign(self, text: str) -> str:
        mac = self._mac.copy()
        mac.update(text.encode())
        return mac.hexdigest()

    def _ask(self, request: Json, cookies: str, is_relayed: bool) -> Json:
        """Returns the verdict. Only a gate can answer for a page that `is_relayed`."""
        work = request["at_work"]
        request |= {"unix_s": int(time.time()), "at_work": work if work is None else bool(work)}
        try:
            verdict = self._gates.call("Check", request)
        except InvalidError:
            # A user whose session has ended could otherwise stay in by spoiling each call.
            return INVALID
        except ConnectError as error:
            is_in = int(self._gates.now()) in kept_during(request["proof"])
            admits = self._admits and not isinstance(error, RefusedError)
            return PASS if not is_relayed and (is_in or admits) else UNAVAILABLE
        if not is_relayed and self._cookie not in cookies:
            if len(self._proofs) >= MAX_PROOFS:
                self._proofs = dict(list(self._proofs.items())[MAX_PROOFS // 2 :])
            self._proofs[request["user"], cookies] = verdict["proof"]
        return verdict

    def _log_out(self, added: list[str], cookies: str, user: str | int | None) -> bool:
        if not user:
            return False
        added.append(f"set-cookie: {self._cookie}; Path=/; Max-Age=0")
        self._proofs.pop((user_key(user), cookies), None)
        return self.release(user)

    def release(self, user: str | int) -> bool:
        """Frees a slot without the user's browser. Returns whether a gate has confirmed it."""
        with suppress(ConnectError):
            self._gates.call("Release", {"user": user_key(user)})
            return True
        return False


def _pairs(lines: Iterable[str]) -> list[tuple[str, str]]:
    return [(name, value) for name, _, value in (it.partition(": ") for it in lines)]


def _path(raw: bytes) -> str:
    return quote(raw, safe="/:@!$&'()*+,;=")


class WSGIGuard(_Guard):
    """Guards a WSGI application, such as Flask's or Django's. Callbacks get the `environ`."""

    def __call__(self, environ: Request, start: Callable[..., Any]) -> Any:
        key, cookies = self._key(self._user(environ)), environ.get("HTTP_COOKIE", "")
        is_relayed, verdict = environ.get("PATH_INFO", "").startswith("/preau/"), PASS
        if key or is_relayed:
            at_work = self._at_work(environ) if key else None
            proof, is_fresh = self._recall(key, cookies, at_work)
            if is_relayed or not is_fresh:
                request = self._describe(environ, key, is_relayed)
                request |= {"user": key, "proof": proof, "at_work": at_work}
                verdict = self._ask(request, cookies, is_relayed)
        if not verdict["passes"]:
            status, body = HTTPStatus(verdict["status"]), verdict["body"].encode()
            length = ("content-length", str(len(body)))
            start(f"{status.value} {status.phrase}", [*_pairs(verdict["headers"]), length])
            return [body]
        added = list(verdict["headers"])
        environ["preau.logout"] = partial(self._log_out, added, cookies)
        environ["preau.ends_in"] = verdict["ends_in_s"]

        def start_with_cookie(status: str, headers: list[Any], *error: Any) -> Any:
            return start(status, [*headers, *_pairs(added)] if added else headers, *error)

        return self.app(environ, start_with_cookie)

    def _describe(self, environ: Request, key: str, is_relayed: bool) -> Json:
        base, path = (environ.get(it, "").encode("latin-1") for it in ("SCRIPT_NAME", "PATH_INFO"))
        query, length = environ.get("QUERY_STRING"), environ.get("CONTENT_LENGTH") or ""
        length = min(int(length), MAX_BODY_BYTES) if re.fullmatch("[0-9]{1,18}", length) else 0
        names = [it for it in environ if it.startswith("HTTP_") and it != "HTTP_AUTHORIZATION"]
        return {
            "class": self._user_class(environ) if key else None,
            "starts_work": bool(key and self._starts_work(environ)),
            "method": environ["REQUEST_METHOD"],
            "uri": (_path(base + path) or "/") + (f"?{query}" if query else ""),
            "headers": [f"{it[5:].replace('_', '-')}: {environ[it]}" for it in names],
            "body": environ["wsgi.input"].read(length).decode("latin-1") if is_relayed else "",
            "address": environ.get("REMOTE_ADDR"),
            "is_https": environ["wsgi.url_scheme"] == "https",
            "base": _path(base).rstrip("/"),
        }


class ASGIGuard(_Guard):
    """Guards an ASGI application on asyncio. Callbacks get the `scope`, and may be `async`."""

    async def __call__(self, scope: Request, receive: Any, send: Any) -> None:
        if scope["type"] == "lifespan":
            await self.app(scope, receive, send)
            return
        key, cookies = self._key(await _value(self._user(scope))), _cookies(scope)
        base, verdict = scope.get("root_path", "").rstrip("/"), PASS
        path = scope["path"].removeprefix(base)
        is_relayed = scope["type"] == "http" and path.startswith("/preau/")
        if key or is_relayed:
            at_work = await _value(self._at_work(scope)) if key else None
            proof, is_fresh = self._recall(key, cookies, at_work)
            if is_relayed or not is_fresh:
                query, peer = scope["query_string"].decode("latin-1"), scope.get("client")
                headers = [b": ".join(it) for it in scope["headers"] if it[0] != b"authorization"]
                request = {
                    "user": key,
                    "proof": proof,
                    "at_work": at_work,
                    "class": await _value(self._user_class(scope)) if key else None,
                    "starts_work": bool(key and await _value(self._starts_work(scope))),
                    "method": scope.get("method"),
                    "uri": _path((base + path).encode()) + (f"?{query}" if query else ""),
                    "headers": [it.decode("latin-1") for it in headers],
                    "body": await _body(receive) if is_relayed else "",
                    "address": peer[0] if peer else None,
                    "is_https": scope.get("scheme") in ("https", "wss"),
                    "base": _path(base.encode()),
                }
                verdict = await _aside(self._ask, request, cookies, is_relayed)
        added = list(verdict["headers"])

        async def send_with_headers(message: Request) -> None:
            if added and message["type"] == "http.response.start":
                more = [(name.encode(), value.encode()) for name, value in _pairs(added)]
                message = {**message, "headers": [*message.get("headers", ()), *more]}
            await send(message)

        if verdict["passes"]:
            scope["preau.logout"] = partial(_aside, self._log_out, added, cookies)
            scope["preau.ends_in"] = verdict["ends_in_s"]
            await self.app(scope, receive, send_with_headers)
        elif scope["type"] == "websocket":
            await send({"type": "websocket.close"})
        else:
            await send_with_headers({"type": "http.response.start", "status": verdict["status"]})
            await send({"type": "http.response.body", "body": verdict["body"].encode()})


def _cookies(scope: Request) -> str:
    return b"; ".join(it[1] for it in scope["headers"] if it[0] == b"cookie").decode("latin-1")


async def _value(result: Any) -> Any:
    return await result if hasattr(result, "__await__") else result


async def _body(receive: Any) -> str:
    body, has_more = b"", True
    while has_more and len(body) < MAX_BODY_BYTES:
        message = await receive()
        body, has_more = body + message.get("body", b""), message.get("more_body", False)
    return body[:MAX_BODY_BYTES].decode("latin-1")


def _aside(call: Callable[..., Any], *arguments: Any) -> Awaitable[Any]:
    import asyncio  # a WSGI worker would carry it for nothing

    return asyncio.to_thread(call, *arguments)
