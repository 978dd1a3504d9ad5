# Copy this file and adapt it, as docs/src/how-to/containers.md says.
# In the repository, change the chart instead, and run deploy/helm/manifests.sh.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gate
  namespace: preau
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: preau-gate
---
# A gate reads it when it starts. After a change, run:
#   kubectl -n preau rollout restart statefulset gate
apiVersion: v1
kind: ConfigMap
metadata:
  name: gate
  namespace: preau
data:
  gate.toml: |
    pool = "ent"
    region = "normandie"
    nodes = [
      "node-1.nodes.preau.svc:4501",
      "node-2.nodes.preau.svc:4501",
      "node-3.nodes.preau.svc:4501",
    ]
    cluster = "production"
    listen = "[::]:8080"
    admin = "[::]:9180"
    keys = "/etc/preau/keys"
    lease_file = "/var/lib/preau/lease"

    # Your portal.
    upstream = "http://portal.default.svc"
    # Addresses of your Ingress controller, whose X-Forwarded-For the gate believes.
    trusted_proxies = ["10.0.0.0/8"]
    # The Ingress must close an idle connection first. Traefik does so after 90 s.
    limits.header_s = 120

    [tls]
    ca = "/etc/preau/ca.pem"
    cert = "/etc/preau/gate.normandie.pem"
    key = "/etc/preau/gate.normandie.key"
---
apiVersion: v1
kind: Service
metadata:
  name: gate
  namespace: preau
spec:
  selector:
    app: preau-gate
  ports:
    - name: http
      port: 80
      targetPort: http
---
# A gate that stops hands its users over. One that crashes resumes them, by its name and lease file.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gate
  namespace: preau
spec:
  serviceName: gate
  # Any gate serves any user. The gates reach each other at their pods' port 8080.
  replicas: 3
  # Otherwise one unready gate keeps a lost one from being recreated.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without a partition, a pod that you delete may come back with the old settings.
    rollingUpdate: {partition: 0}
  # The Ingress must know a new gate before the next one stops.
  minReadySeconds: 5
  selector:
    matchLabels:
      app: preau-gate
  template:
    metadata:
      labels:
        app: preau-gate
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
      # A gate stops within drain_s + fence_s + 25 s, and each may be 300.
      terminationGracePeriodSeconds: 630
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          minDomains: 3
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app: preau-gate
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: preau-gate
      containers:
        - name: gate
          args: [gate, --name, $(POD_NAME), --advertise, $(POD_IP), --site=$(ZONE)]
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
            - name: PREAU_GATE_CONFIG
              value: /etc/preau/gate.toml
            # Pods have this label from Kubernetes 1.35 on. Before that, the gate has no site.
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: http
              containerPort: 8080
            - name: admin
              containerPort: 9180
          # Both probes are patient, because at nine o'clock a busy gate must go on.
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 1 # a gate that has paused should get no users
            timeoutSeconds: 10
          volumeMounts:
            - name: data
              mountPath: /var/lib/preau
            - name: settings
              mountPath: /etc/preau
              readOnly: true
      volumes:
        - name: settings
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: gate
              - secret:
                  name: gate
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
---
# An update waits while a gate is down. By itself, the StatefulSet would stop a second one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: gate.preau.preau
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: preau
    objectSelector:
      matchLabels:
        app: preau-gate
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
        another gate is not ready, so this one must go on; mend or delete that pod first
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: gate.preau.preau
spec:
  policyName: gate.preau.preau
  paramRef:
    name: gate
    namespace: preau
    parameterNotFoundAction: Allow
  validationActions: [Deny]
