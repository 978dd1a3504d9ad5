# Copy this file and adapt it, as docs/src/how-to/containers.md says.
# In the repository, change the chart instead, and run deploy/helm/manifests.sh.
---
# Runs the operator's commands inside Kubernetes, where every node can be reached. Anyone who may
# `kubectl exec` here acts as the operator `me`.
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
      # Préau doesn't talk to Kubernetes.
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 4501
        runAsGroup: 4501
        # Lets this user read the certificates and write to a volume.
        fsGroup: 4501
        seccompProfile:
          type: RuntimeDefault
      # `sleep` ignores the signal to stop.
      terminationGracePeriodSeconds: 0
      containers:
        - name: operator
          command: [sleep, infinity]
          image: registry.example/preau:0.7.0
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: TZ
              value: Europe/Paris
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
          volumeMounts:
            - name: certificates
              mountPath: /etc/preau
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: operator
            defaultMode: 0440
