# The values with which manifests.sh makes the files in deploy/kubernetes.
plain: true
image:
  repository: registry.example/preau
gates:
  enabled: true
  region: normandie
  upstream: http://portal.default.svc
  trustedProxies: [10.0.0.0/8]
