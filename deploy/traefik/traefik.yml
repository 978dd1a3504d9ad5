# Static configuration of Traefik for Préau's gate. Routes and middlewares are in preau.yml.
entryPoints:
  portal:
    address: ":8090" # the public port
    # Without forwardedHeaders.trustedIPs, Traefik ignores the X-Forwarded-For that clients send.
    http:
      # The portal gets the path as the client sent it.
      sanitizePath: false
      middlewares: [only-gates@file]
    transport:
      respondingTimeouts:
        readTimeout: 0s # uploads may take long
  # If the portal has routers of its own, move them here, and make this the gate's `upstream`.
  behind-gate:
    address: 127.0.0.1:8089
    forwardedHeaders:
      trustedIPs: [127.0.0.1]
    transport:
      respondingTimeouts:
        readTimeout: 0s

providers:
  file:
    filename: preau.yml # relative to the directory in which Traefik starts
    watch: true

global:
  checkNewVersion: false
  sendAnonymousUsage: false
