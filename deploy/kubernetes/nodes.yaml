# Copy this file and adapt it, as docs/src/how-to/containers.md says.
# In the repository, change the chart instead, and run deploy/helm/manifests.sh.
---
apiVersion: v1
kind: Namespace
metadata:
  name: preau
  labels:
    # Kubernetes refuses pods here that could become root or reach into their machine.
    pod-security.kubernetes.io/enforce: restricted
---
# Metrics and health checks need no certificate, so only your monitoring may read them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nodes
  namespace: preau
spec:
  podSelector:
    matchLabels:
      app: preau-node
  ingress:
    - ports:
        - port: grpc
    - ports:
        - port: admin
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
---
# Machines may be drained for maintenance one at a time, and only while all nodes are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nodes
  namespace: preau
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: preau-node
---
# Gives each node a name: node-1.nodes.preau.svc
apiVersion: v1
kind: Service
metadata:
  name: nodes
  namespace: preau
spec:
  clusterIP: None
  selector:
    app: preau-node
  # Nodes have to find each other before they can be ready.
  publishNotReadyAddresses: true
  ports:
    - name: grpc
      port: 4501
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
  namespace: preau
spec:
  serviceName: nodes
  replicas: 3
  # The number in a pod's name is its node's id. Ids begin at 1.
  ordinals:
    start: 1
  # No node is ready until most of them run, so they start together.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without a partition, a pod that you delete may come back with the old settings.
    rollingUpdate: {partition: 0}
  selector:
    matchLabels:
      app: preau-node
  template:
    metadata:
      labels:
        app: preau-node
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
      # One node in each zone, so that the cluster survives the loss of a zone. Without three
      # zones, spread the nodes over machines: kubernetes.io/hostname.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          minDomains: 3
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app: preau-node
      containers:
        - name: node
          args: [serve]
          image: registry.example/preau:0.7.0
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: TZ
              value: Europe/Paris
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: PREAU_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: PREAU_ADVERTISE
              value: $(POD_NAME).nodes.preau.svc:4501
            - name: PREAU_LISTEN
              value: "[::]:4501"
            - name: PREAU_ADMIN
              value: "[::]:9181"
            - name: PREAU_DATA_DIR
              value: /var/lib/preau
            - name: PREAU_NEW_CLUSTER_NAME
              value: production
            - name: PREAU_NEW_CLUSTER_NODES
              value: node-1.nodes.preau.svc:4501,node-2.nodes.preau.svc:4501,node-3.nodes.preau.svc:4501
            # Name in the certificate of the first operator who may change anything.
            - name: PREAU_FIRST_ADMIN
              value: me
            - name: PREAU_TLS_CA
              value: /etc/preau/ca.pem
            - name: PREAU_TLS_CERT
              value: /etc/preau/nodes.pem
            - name: PREAU_TLS_KEY
              value: /etc/preau/nodes.key
          ports:
            - name: grpc
              containerPort: 4501
            - name: admin
              containerPort: 9181
          # After a crash, a node first checks its stored data. It has an hour for that.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            failureThreshold: 1800
          # Restarts a node that hangs, and never one that is only busy or has lost its leader.
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            timeoutSeconds: 10
            failureThreshold: 6
          # A node is ready while it is in touch with a leader. Updates and maintenance wait for it.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          volumeMounts:
            - name: data
              mountPath: /var/lib/preau
            - name: certificates
              mountPath: /etc/preau
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: nodes
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
---
# An update waits while a node is down. By itself, the StatefulSet would stop a second one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: node.preau.preau
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: preau
    objectSelector:
      matchLabels:
        app: preau-node
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
  variables:
    - name: serves
      expression: >-
        !has(oldObject.metadata.deletionTimestamp) &&
        oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
    # A pod whose place is outside the replicas may go: the StatefulSet has shrunk or moved on.
    - name: place
      expression: >-
        int(oldObject.metadata.labels['apps.kubernetes.io/pod-index']) -
        params.spec.?ordinals.?start.orValue(0)
  validations:
    - expression: >-
        !variables.serves || variables.place < 0 || variables.place >= params.spec.replicas ||
        params.status.?readyReplicas.orValue(0) >= params.spec.replicas
      message: >-
        another node is not ready, so this one must go on; mend or delete that pod first
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: node.preau.preau
spec:
  policyName: node.preau.preau
  paramRef:
    name: node
    namespace: preau
    parameterNotFoundAction: Allow
  validationActions: [Deny]
