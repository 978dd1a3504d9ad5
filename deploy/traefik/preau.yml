# Puts Préau's gate in front of a portal, with Traefik's ForwardAuth. Needs Traefik 3.6.9 or later.
#
# Change the addresses of the portal and of the gates, and the name of the gate's cookie. By default
# it is `__Host-preau-POOL`. If the gate's configuration has `cookie.domain`, it is `__Secure-preau-POOL-REGION`, and
# `cookie.name` overrides both. If Traefik runs on another machine than the gate, add its address to `trusted_proxies` in
# the gate's configuration, and keep 127.0.0.0/8 there: Traefik asks the gates through itself.

http:
  routers:
    # The questions of ForwardAuth.
    gates:
      entryPoints: [gates]
      rule: Path(`/preau/forward`)
      middlewares: [next-gate]
      service: gate
    # Pages and API of the gate.
    preau:
      entryPoints: [portal]
      rule: PathPrefix(`/preau/`)
      priority: 1000003
      middlewares: [no-claims, next-gate]
      service: gate
    # The portal. Traefik passes a request on only if the gate allows it. With these priorities, no other
    # router of the entry point comes first. Give a router of the portal's own `parentRefs`, like `allowed`.
    portal:
      entryPoints: [portal]
      rule: PathPrefix(`/`)
      priority: 1000001
      middlewares: [no-tunnel, no-claims, seated]
    # The portal's WebSockets.
    socket:
      entryPoints: [portal]
      rule: PathPrefix(`/`) && HeaderRegexp(`Upgrade`, `(?i)^websocket$`)
      priority: 1000002
      middlewares: [socket-alone, no-claims, seated]
    # After the gate has allowed a request, with a new cookie or without.
    with-seat:
      parentRefs: [portal, socket]
      rule: HeaderRegexp(`Set-Cookie`, `.`)
      priority: 2
      middlewares: [private]
      service: portal
    allowed:
      parentRefs: [portal, socket]
      rule: PathPrefix(`/`)
      priority: 1
      service: portal

  middlewares:
    # A shared cache would give an answer's seat to all users.
    private:
      headers:
        customRequestHeaders: { Set-Cookie: "" }
        customResponseHeaders:
          Cache-Control: "private, no-store"
          CDN-Cache-Control: private
          Surrogate-Control: ""
          Edge-Control: ""
          X-Accel-Expires: ""
    next-gate:
      retry: { attempts: 6 }
    # Only WebSockets may upgrade a connection. An upgrade to HTTP/2 (h2c) would open a tunnel to the portal, and Traefik
    # would not ask the gate about the requests inside it.
    no-tunnel:
      headers:
        customRequestHeaders: { Upgrade: "", HTTP2-Settings: "" }
    # The header is overwritten, because a client can send `h2c` beside `websocket`.
    socket-alone:
      headers:
        customRequestHeaders: { Upgrade: websocket, HTTP2-Settings: "" }
    # While the gate is down, ForwardAuth answers 502 or 503. That keeps all users out, because the
    # portal could not serve them all at once. To open the portal to all users until the gate is
    # back, remove `seated` from the lists above.
    seated:
      forwardAuth:
        address: http://127.0.0.1:8089/preau/forward
        # Behind a balancer that ends TLS, the gate has to learn the user's scheme. Traefik takes
        # it only from forwardedHeaders.trustedIPs, and `no-claims` removes what rules depend on.
        trustForwardHeader: true
        # Without this, Traefik puts the gate's address into redirects.
        preserveLocationHeader: true
        # The gate renews a session's token every minute. This passes the new cookie to the browser. The second name is for
        # portals without HTTPS. A logout deletes `-pass`, and `-sent` keeps a form from arriving twice.
        addAuthCookiesToResponse:
          [__Host-preau-ent, preau-ent, __Host-preau-ent-pass, preau-ent-pass, __Host-preau-ent-sent, preau-ent-sent]
        authResponseHeaders: [Set-Cookie] # for the router `with-seat`
        maxResponseBodySize: 262144

    # Clients must not forge these headers. A trusted balancer may pass them on.
    no-claims:
      headers:
        customRequestHeaders:
          Forwarded: ""
          X-Forwarded-Host: ""
          X-Forwarded-Method: ""
          X-Forwarded-Uri: ""
          X-Forwarded-Scheme: ""
          X-Forwarded-Ssl: ""
          X-Original-Method: ""
          X-Original-Uri: ""

  services:
    gate:
      loadBalancer:
        servers:
          # One line for each gate of the region. Any of them serves any user.
          - url: http://127.0.0.1:8080
          # - url: http://127.0.0.1:8081
          # - url: http://127.0.0.1:8082
        healthCheck: { path: /preau/ready, interval: 1s, timeout: 5s }
        serversTransport: gate
    portal:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:8000

  serversTransports:
    gate:
      forwardingTimeouts:
        dialTimeout: 1s
        responseHeaderTimeout: 5s
        idleConnTimeout: 10s # must be shorter than the gate's limits.header_s
