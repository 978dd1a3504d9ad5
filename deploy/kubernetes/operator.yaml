# Runs the operator's commands inside Kubernetes, where every node can be reached. Anyone who may `kubectl exec` here acts as
# the operator `me`.

apiVersion: apps/v1
kind: Deployment
metadata:
  name: operator
  namespace: preau
spec:
  selector:
    matchLabels:
      app: preau-operator
  template:
    metadata:
      labels:
        app: preau-operator
    spec:
      automountServiceAccountToken: false
      # `sleep` ignores the signal to stop.
      terminationGracePeriodSeconds: 0
      securityContext:
        runAsNonRoot: true
        runAsUser: 4501
        runAsGroup: 4501
        fsGroup: 4501
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: registry.example/preau:0.5.0   # ← your own
          command: [sleep, infinity]
          env:
            - name: PREAU_NODES
              value: node-1.nodes.preau.svc:4501,node-2.nodes.preau.svc:4501,node-3.nodes.preau.svc:4501
            - name: PREAU_CLUSTER
              value: production
            - name: PREAU_TLS_CA
              value: /etc/preau/ca.pem
            - name: PREAU_TLS_CERT
              value: /etc/preau/me.pem
            - name: PREAU_TLS_KEY
              value: /etc/preau/me.key
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: certificates
              mountPath: /etc/preau
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: operator
            defaultMode: 0440
