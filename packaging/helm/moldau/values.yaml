# docs/guide/kubernetes.md explains these values. values.schema.json refuses all others.

# For a parent chart's `condition: moldau.enabled`.
enabled: true
# Objects are named after the release, or RELEASE-NAME in a subchart, where NAME is its alias or moldau.
# nameOverride gives RELEASE-NAME with this NAME, and fullnameOverride the whole name. Both are fixed at installation.
nameOverride: ""
fullnameOverride: ""

image:
  # No image is published: build one with `./dev package image`, and push it to your registry. Both are required.
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Lowering this number drains the last brokers first.
brokers: 3
# The first 1, 3 or 5 brokers are also the controller quorum. Fixed at installation.
controllers: 3
# Generated if empty. Fixed at installation.
clusterId: ""
# Fixed at installation.
clusterDomain: cluster.local

# Broker properties, such as `log.retention.hours: 48`. Those that the chart manages are refused.
config: {}

resources:
  # Request and limit, at least 128Mi. A broker uses half of it, and leaves the rest to the page cache.
  memory: 1Gi
  cpu: 250m
  # With a limit, a broker uses only that many cores.
  cpuLimit: ""

storage:
  size: 10Gi
  # The default class if empty.
  className: ""

racks:
  # A label of Kubernetes' nodes, such as topology.kubernetes.io/zone, whose value becomes broker.rack.
  nodeLabel: ""

# Require, rather than prefer, a different Kubernetes node for each broker.
oneBrokerPerNode: false
terminationGracePeriodSeconds: 180
# An upgrade that would restart a broker while another isn't ready is refused, unless it gets this revision number.
allowOutageInRevision: 0

# TLS for clients, Connect's REST and the console. Brokers always use mutual TLS between themselves.
tls:
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. Generated if empty.
  secret: ""

# SCRAM-SHA-512 and ACLs for clients.
auth:
  enabled: true
  # A Secret whose key `password` is the password of the super user admin. Generated if empty.
  adminSecret: ""
  # Each is {name: shop, secret: shop-login}. The password is the Secret's key `password`, unless `key` names another.
  users: []
  # Names of users that ACLs don't restrict.
  superUsers: []

# A Service for each broker, for clients outside of Kubernetes. In `host` and `annotations`, {id} is the broker's id.
external:
  # None, NodePort or LoadBalancer.
  type: None
  # The name that brokers advertise, such as kafka-{id}.example.org. For NodePort, empty means the node's address.
  host: ""
  # Broker N listens on this port plus N. A LoadBalancer listens on 9095.
  firstNodePort: 31090
  # A Secret with tls.crt and tls.key for these names. tls.secret is used if empty.
  tlsSecret: ""
  annotations: {}
  # For LoadBalancer: the networks that may connect.
  sourceRanges: []
  # Allow outside access although tls or auth is disabled.
  allowInsecure: false

drain:
  # Bytes per second for each broker while scaling down; 0 is no limit.
  throttle: 100M

connect:
  workers: 0
  # Worker properties, such as `value.converter`.
  config: {}
  # Secrets for connectors, read as ${dir:/etc/moldau/secrets/NAME:KEY}.
  secrets: []
  resources:
    memory: 512Mi
    cpu: 100m
    cpuLimit: ""

console:
  enabled: false
  readOnly: false
  # Host names that browsers use, besides localhost and the Service's.
  hosts: []
  resources:
    memory: 256Mi
    cpu: 50m
    cpuLimit: ""

# Makes this cluster a standby of another: `moldau mirror --keep-offsets`.
mirror:
  enabled: false
  # The mirror's properties, such as `source.bootstrap.servers`. The chart sets those of the destination.
  config: {}
  # Secrets for the source, mounted at /etc/moldau/secrets/NAME and read as ${dir:/etc/moldau/secrets/NAME:KEY}.
  secrets: []
  resources:
    memory: 256Mi
    cpu: 100m
    cpuLimit: ""

metrics:
  # Add prometheus.io/* annotations to the brokers' pods.
  annotations: true
  # Needs the Prometheus operator.
  podMonitor:
    enabled: false
    labels: {}

# These apply to all pods.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# Set both to null where the platform assigns them, as OpenShift does.
runAsUser: 1000
fsGroup: 1000
