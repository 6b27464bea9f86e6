# What `helm install --set NAME=VALUE` can change. docs/kubernetes.md has the steps.

nodes: 3    # each holds copies: with three any one may fail, with one none

image:
  repository: mys3d    # of your registry: docker build -f docker/Dockerfile -t REGISTRY/mys3d:0.5.0 .
  tag: 0.5.0
  pullPolicy: IfNotPresent

storage:
  size: 100Gi      # of each node
  class: ""        # empty: the default of the cluster

# A Secret with access_key and secret_key becomes root's key. Empty: one is generated, `mys3d env` prints it.
rootKeySecret: ""

# A Secret with tls.crt and tls.key, as cert-manager makes them: S3 is https then.
tlsSecret: ""

# A Secret with token: Prometheus reads /metrics of port 9001 with it. Empty: that port answers in its pod alone.
metricsTokenSecret: ""

# Further settings of the nodes, such as MYS3D_BUCKET: docs/operations.md#settings.
environment: {}

service:
  type: ClusterIP
  port: 9000

resources:
  requests:
    cpu: 500m
    memory: 512Mi

nodeSelector: {}
tolerations: []
