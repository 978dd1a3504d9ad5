# Passes every request for a portal through Préau's gate, with Traefik 3:
#
#     users -> this router -> the gate -> the portal, at `upstream` in the gate's configuration
#
# Change the addresses of the gates. If Traefik runs on another machine than the gate, add its
# address to `trusted_proxies` in the gate's configuration.

http:
  routers:
    # The portal's own routers belong on the entry point `behind-gate` of traefik.yml.
    preau:
      entryPoints: [portal]
      rule: PathPrefix(`/`)
      priority: 1
      middlewares: [no-claims, next-gate]
      service: gates

  middlewares:
    # Another router of the entry point would go around the gate. It fails, and logs this invalid header.
    only-gates:
      headers:
        customRequestHeaders: { Move this router behind the gate: "1" }
    next-gate:
      retry: { attempts: 6 }
    # The gate believes these headers. A trusted balancer may pass on those of a client.
    no-claims:
      headers:
        customRequestHeaders:
          Forwarded: ""
          X-Forwarded-Host: ""
          X-Forwarded-Scheme: ""
          X-Forwarded-Ssl: ""
          Move this router behind the gate: ""

  services:
    # While no gate answers, Traefik answers 502 or 503. That keeps all users out, because the portal
    # could not serve them all at once. To let them all in instead, list only the gate's `upstream`
    # here, and remove `healthCheck`.
    gates:
      loadBalancer:
        servers:
          # One line for each gate of the region. Any of them serves any user.
          - url: http://127.0.0.1:8080
          # - url: http://127.0.0.1:8081
          # - url: http://127.0.0.1:8082
        healthCheck: { path: /preau/ready, interval: 1s, timeout: 3s }
        serversTransport: gates

  serversTransports:
    gates:
      forwardingTimeouts:
        dialTimeout: 1s
        idleConnTimeout: 10s # must be shorter than the gate's limits.header_s
