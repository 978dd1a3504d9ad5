{{- if .Values.operator.enabled }}
{{- $operator := .Values.operator }}
{{- $name := print (include "preau.prefix" .) "operator" }}
{{- $pod := dict "root" . "component" "operator" "values" $operator }}
# Runs the operator's commands inside Kubernetes, where every node can be reached. Anyone who may
# `kubectl exec` here acts as the operator `{{ $operator.name }}`.
apiVersion: apps/v1
kind: Deployment
{{ include "preau.metadata" (list . "operator") }}
spec:
  selector:
    matchLabels:
      app: {{ .Release.Name }}-operator
  template:
    {{- include "preau.pod" $pod | nindent 4 }}
      # `sleep` ignores the signal to stop.
      terminationGracePeriodSeconds: 0
      containers:
        - name: operator
          command: [sleep, infinity]
          {{- include "preau.container" (list . $operator) | nindent 10 }}
            - name: PREAU_NODES
              value: {{ include "preau.nodes" . | toYaml }}
            - name: PREAU_CLUSTER
              value: {{ toYaml .Values.cluster }}
            - name: PREAU_TLS_CA
              value: /etc/preau/ca.pem
            - name: PREAU_TLS_CERT
              value: /etc/preau/{{ $operator.name }}.pem
            - name: PREAU_TLS_KEY
              value: /etc/preau/{{ $operator.name }}.key
          volumeMounts:
            - name: certificates
              mountPath: /etc/preau
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: {{ $operator.secret | default $name | toYaml }}
            defaultMode: 0440
{{- end }}
