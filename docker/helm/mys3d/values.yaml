# What `helm install --set NAME=VALUE` can change. docs/deploy/kubernetes.md has the steps.

nodes: 3    # each holds copies: with three any one may fail, with one none

# Objects are named RELEASE, or else RELEASE-nameOverride, or else fullnameOverride. Set one of them in a new subchart.
# Never change them later: another name is another store, with other claims.
nameOverride: ""
fullnameOverride: ""

image:
  repository: mys3d    # of your registry: docker build -f docker/Dockerfile -t REGISTRY/mys3d:VERSION .
  tag: ""              # empty: the version of the chart
  pullPolicy: IfNotPresent

# Such as [{name: registry}]. Empty: those of the namespace's default service account.
imagePullSecrets: []

storage:
  size: 100Gi      # of each node
  class: ""        # empty: the default of the cluster

# A Secret with access_key and secret_key becomes root's key. Empty: one is generated, `mys3d env` prints it.
rootKeySecret: ""

# A Secret with tls.crt and tls.key, as cert-manager makes them: S3 is https then.
tlsSecret: ""

# A Secret with token: Prometheus reads /metrics of port 9001 with it. Empty: that port answers in its pod alone.
metricsTokenSecret: ""

# A Secret with ca.crt: a private authority that nodes trust when they call other servers.
caSecret: ""

# Buckets, users and policies, with the keys of the file of `mys3d apply`: docs/reference/helm-chart.md has an example.
declared: {}

# The variables that its secret_env entries name, such as {APP_SECRET: {name: a-secret, key: password}}.
declaredSecrets: {}

# Secrets with an endpoint, a region and a declared key, for envFrom: [{name: app-s3, accessKey: app}].
applicationSecrets: []

# Further settings of the nodes, such as MYS3D_BUCKET: docs/reference/settings.md.
environment: {}

# As in the specification of a pod. They apply to the node and to its init containers.
extraEnv: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  port: 9000

# For S3. The nodes use its address in presigned URLs, so a change of it restarts them.
ingress:
  enabled: false
  host: ""
  className: ""
  annotations: {}
  tlsSecret: ""    # with the certificate for the host

# For the Prometheus Operator. Needs metricsTokenSecret.
podMonitor:
  enabled: false
  labels: {}       # by which your Prometheus selects PodMonitors
  tlsConfig: {}    # as in a PodMonitor, if the admin port uses HTTPS

# Without limits.memory, the limit is twice the request, and at least 1Gi. It bounds the number of gateway processes.
resources:
  requests:
    cpu: 500m
    memory: 512Mi

# required: a pod stays Pending rather than make the spread uneven. preferred: it is scheduled anyway.
spread:
  machines: auto      # required for a new release; an existing one keeps what it has
  zones: preferred    # required needs the label below on every machine

# The label of Kubernetes nodes that names their zone. Reading it needs a ClusterRole. "": each machine is a zone.
zoneLabel: topology.kubernetes.io/zone

# Refuse `kubectl scale` and `helm rollback` below the nodes that hold data. Needs a ValidatingAdmissionPolicy.
scaleDownPolicy: true

# In a rollout, how long all pods must have been ready before the next one is replaced.
minReadySeconds: 30

# For the nodes. All but affinity also apply to the rollout controller.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
