# Puts Préau's gate in front of a portal, with Envoy's ext_authz over gRPC. Needs Envoy 1.30 or later.
#
# Change the address of the portal, the two addresses of each gate (`listen` and `ext_authz` in its configuration), and the
# public address (add your TLS). If Envoy runs on another machine than the gate, add its address to `trusted_proxies` in
# the gate's configuration.

static_resources:
  listeners:
    - name: portal
      address: { socket_address: { address: 0.0.0.0, port_value: 8090 } }
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: portal
                # The gate gets the client's address from the connection, and the portal from the
                # route below. Appended to X-Forwarded-For, loopback would become this machine.
                use_remote_address: true
                skip_xff_append: true
                # The portal gets the path as the client sent it.
                path_with_escaped_slashes_action: KEEP_UNCHANGED
                http_protocol_options: { accept_http_10: true }
                request_headers_timeout: 10s
                stream_idle_timeout: 3600s # keeps silent WebSockets open
                upgrade_configs:
                  - upgrade_type: websocket

                http_filters:
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      transport_api_version: V3
                      grpc_service:
                        envoy_grpc: { cluster_name: gate_ext_authz }
                        timeout: 5s # the gate holds a request for up to 4 s
                      # Keeps all users out while the gate is down, because the portal could not serve them all at
                      # once. To open the portal to all users until the gate is back, set this to true.
                      failure_mode_allow: false
                      status_on_error: { code: ServiceUnavailable }
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

                route_config:
                  virtual_hosts:
                    - name: portal
                      domains: ["*"]
                      # Clients must not forge these headers.
                      request_headers_to_remove:
                        - forwarded
                        - x-real-ip
                        - x-original-uri
                        - x-original-method
                        - x-forwarded-host
                        - x-forwarded-method
                        - x-forwarded-port
                        - x-forwarded-prefix
                        - x-forwarded-scheme
                        - x-forwarded-server
                        - x-forwarded-ssl
                        - x-forwarded-uri
                        # Many portals read `_` as `-`.
                        - x_forwarded_for
                        - x-forwarded_for
                        - x_forwarded-for
                        - x_forwarded_host
                        - x-forwarded_host
                        - x_forwarded-host
                        - x_forwarded_proto
                        - x-forwarded_proto
                        - x_forwarded-proto
                        - x_forwarded_port
                        - x-forwarded_port
                        - x_forwarded-port
                        - x_forwarded_prefix
                        - x-forwarded_prefix
                        - x_forwarded-prefix
                        - x_forwarded_scheme
                        - x-forwarded_scheme
                        - x_forwarded-scheme
                        - x_forwarded_server
                        - x-forwarded_server
                        - x_forwarded-server
                        - x_forwarded_ssl
                        - x-forwarded_ssl
                        - x_forwarded-ssl
                        - x_real_ip
                        - x-real_ip
                        - x_real-ip
                      request_headers_to_add:
                        - header: { key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%" }
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                      routes:
                        # Pages and API of the gate.
                        - match: { prefix: /preau/ }
                          route:
                            cluster: gate
                            timeout: 10s
                            retry_policy: { retry_on: "connect-failure,reset", num_retries: 5 }
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              disabled: true
                        # The portal. Envoy passes a request on only if the gate allows it.
                        - match: { prefix: / }
                          route: { cluster: portal, timeout: 0s } # downloads may take long

                # Answer while the gate is down. It replaces only replies that Envoy makes itself: the gate's own 503
                # and its answers through ext_authz pass unchanged.
                local_reply_config:
                  mappers:
                    # A refresh would replace a submitted form by an empty GET.
                    - filter:
                        and_filter:
                          filters:
                            - header_filter:
                                header: { name: ":method", string_match: { exact: GET } }
                            - &gate_is_down
                              extension_filter:
                                name: envoy.access_loggers.extension_filters.cel
                                typed_config:
                                  "@type": type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                  expression: >-
                                    response.code_details == 'ext_authz_error' ||
                                    (request.path.startsWith('/preau/') && response.code == 503)
                      headers_to_add:
                        - header: { key: refresh, value: "15" }
                        - &no_store { header: { key: cache-control, value: no-store } }
                        - &retry { header: { key: retry-after, value: "15" } }
                      body_format_override: &page
                        content_type: text/html; charset=utf-8
                        text_format_source:
                          inline_string: >-
                            <!doctype html><html lang="fr"><meta charset="utf-8"><meta
                            name="viewport" content="width=device-width"><title>Un
                            instant</title><p>La salle d’attente du portail ne répond pas. On s’en
                            occupe. Votre place et votre session sont gardées. Si vous venez
                            d’envoyer un formulaire, rechargez cette page dans un instant et
                            acceptez de le renvoyer. Sinon, elle réessaie toute seule.</p><p
                            lang="en">The portal’s waiting room does not answer. We are on it. Your
                            place and your session are kept. If you have just sent a form, reload
                            this page in a moment and agree to send it again. Otherwise it tries
                            again by itself.</p></html>
                    - filter: *gate_is_down
                      headers_to_add: [*no_store, *retry]
                      body_format_override: *page

  clusters:
    # The gates of the region, with one line for each in both clusters. Any of them serves any user.
    - name: gate
      connect_timeout: 1s
      health_checks: &checks
        - { http_health_check: { path: /preau/ready }, timeout: 2s, interval: 1s,
            no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1,
            reuse_connection: false }
      common_lb_config: &only_healthy { healthy_panic_threshold: { value: 0 } }
      # Each WebSocket takes a connection and a request, and the default is 1,024.
      circuit_breakers: &limits
        thresholds:
          - { max_connections: 100000, max_pending_requests: 100000, max_requests: 100000 }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          common_http_protocol_options: { idle_timeout: 10s } # must be shorter than the gate's limits.header_s
          explicit_http_config: { http_protocol_options: {} }
      load_assignment:
        cluster_name: gate
        endpoints:
          - lb_endpoints:
              - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8080 } } }
              # - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8081 } } }
              # - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8082 } } }
    - name: gate_ext_authz
      connect_timeout: 1s
      health_checks: *checks
      common_lb_config: *only_healthy
      circuit_breakers: *limits
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: { http2_protocol_options: {} }
      load_assignment:
        cluster_name: gate_ext_authz
        endpoints:
          - lb_endpoints:
              - endpoint: { health_check_config: { port_value: 8080 }, address:
                  { socket_address: { address: 127.0.0.1, port_value: 9191 } } }
              # - endpoint: { health_check_config: { port_value: 8081 }, address:
              #     { socket_address: { address: 127.0.0.1, port_value: 9192 } } }
              # - endpoint: { health_check_config: { port_value: 8082 }, address:
              #     { socket_address: { address: 127.0.0.1, port_value: 9193 } } }
    - name: portal
      connect_timeout: 2s
      circuit_breakers: *limits
      load_assignment:
        cluster_name: portal
        endpoints:
          - lb_endpoints:
              - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8000 } } }
