# Passes every request for a portal through Préau's gate, with Envoy 1.30 or later:
#
#     users -> this listener -> the gate -> the portal, at `upstream` in the gate's configuration
#
# Change the addresses of the gates, and the public address (add your TLS). If Envoy runs on another
# machine than the gate, add its address to `trusted_proxies` in the gate's configuration.

static_resources:
  listeners:
    - name: public
      address: { socket_address: { address: 0.0.0.0, port_value: 8090 } }
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: public
                # The route below names the client. Appended to X-Forwarded-For, loopback would become this machine.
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
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

                route_config:
                  virtual_hosts:
                    - name: portal
                      domains: ["*"]
                      # The gate believes these headers, so Envoy replaces the client's.
                      request_headers_to_remove:
                        - forwarded
                        - x-real-ip
                        - x-forwarded-host
                        - x-forwarded-port
                        - x-forwarded-prefix
                        - x-forwarded-scheme
                        - x-forwarded-server
                        - x-forwarded-ssl
                      request_headers_to_add:
                        - header: { key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%" }
                          append_action: OVERWRITE_IF_EXISTS_OR_ADD
                      # Add no route before these two: it would go around the gate.
                      routes:
                        - match: { prefix: /preau/ }
                          route:
                            cluster: gates
                            timeout: 10s
                            retry_policy: { retry_on: "connect-failure,reset", num_retries: 5 }
                        - match: { prefix: / }
                          route:
                            cluster: gates
                            timeout: 0s # downloads may take long
                            # A form must not reach the portal twice.
                            retry_policy: { retry_on: connect-failure, num_retries: 5 }
                        # The portal's own routes belong behind the gate.

                # While no gate answers, all users stay out, because the portal could not serve them all at once.
                # To let them all in instead, list only the gate's `upstream` as an endpoint, and remove `health_checks`.
                local_reply_config:
                  mappers:
                    # A refresh would replace a submitted form by an empty GET.
                    - filter:
                        and_filter:
                          filters:
                            - header_filter:
                                header: { name: ":method", string_match: { exact: GET } }
                            - &gate_is_down
                              response_flag_filter: { flags: [UH, UF, UC, URX] }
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
                            d’envoyer un formulaire, cet onglet le garde : vérifiez dans un autre
                            onglet s’il est arrivé, et s’il manque, rechargez celui-ci et acceptez
                            de le renvoyer. Sinon, cette page réessaie toute seule.</p><p
                            lang="en">The portal’s waiting room does not answer. We are on it. Your
                            place and your session are kept. If you have just sent a form, this tab
                            keeps it: check in another tab whether it has arrived, and if it is
                            missing, reload this one and agree to send it again. Otherwise this page
                            tries again by itself.</p></html>
                    - filter: *gate_is_down
                      headers_to_add: [*no_store, *retry]
                      body_format_override: *page

  clusters:
    - name: gates
      connect_timeout: 1s
      health_checks:
        - { http_health_check: { path: /preau/ready }, timeout: 3s, interval: 1s,
            no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1,
            reuse_connection: false }
      common_lb_config: { healthy_panic_threshold: { value: 0 } }
      # Each WebSocket takes a connection and a request, and the default is 1,024.
      circuit_breakers:
        thresholds:
          - { max_connections: 100000, max_pending_requests: 100000, max_requests: 100000, max_retries: 100000 }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          common_http_protocol_options: { idle_timeout: 10s } # must be shorter than the gate's limits.header_s
          explicit_http_config: { http_protocol_options: {} }
      load_assignment:
        cluster_name: gates
        endpoints:
          - lb_endpoints:
              # One line for each gate of the region. Any of them serves any user.
              - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8080 } } }
              # - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8081 } } }
              # - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8082 } } }
