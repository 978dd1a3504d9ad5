{{- $service := print (include "preau.prefix" .) "gate" }}
{{- if and (or .Values.ingress.enabled .Values.httpRoute.enabled) (not .Values.gates.enabled) }}
{{- fail "ingress and httpRoute lead to the gates: set gates.enabled too" }}
{{- end }}
{{- if .Values.ingress.enabled }}
{{- $ingress := .Values.ingress }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "preau.metadata" (list . "gate") }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ toYaml . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - secretName: {{ toYaml . }}
      hosts: {{ toJson $ingress.hosts }}
  {{- end }}
  rules:
    {{- range $ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $service }}
                port: {name: http}
    {{- end }}
{{- end }}
{{- if .Values.httpRoute.enabled }}
{{- $route := .Values.httpRoute }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "preau.metadata" (list . "gate") }}
  {{- with $route.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs: {{- toYaml $route.parentRefs | nindent 4 }}
  hostnames: {{ toJson $route.hosts }}
  rules:
    - backendRefs:
        - name: {{ $service }}
          port: 80
{{- end }}
