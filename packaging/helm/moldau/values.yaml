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
# The controller quorum has 1, 3 or 5 nodes: the first brokers, or pods of their own. Fixed at installation.
controllers: 3
dedicatedControllers:
  # Fixed at installation. Their node ids begin at 1000.
  enabled: false
  resources:
    memory: 512Mi
    cpu: 100m
    cpuLimit: ""
  storage:
    size: 5Gi
    className: ""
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
# How long the cluster's DNS may cache a pod's address. A node in a new pod waits that long before it joins a running cluster.
dnsCacheSeconds: 30
# Restart a broker although a replicated topic then falls below min.insync.replicas, and refuses acks=all until it is back.
allowBlockedWrites: false

# Mutual TLS between the nodes. The holder of this certificate is a super user.
nodeTls:
  # A Secret with tls.crt, tls.key and ca.crt, for CN=moldau-node and *.NAME-pods.NAMESPACE.svc.cluster.local. Generated if empty.
  secret: ""

# TLS for clients, the schema registry, HTTP producers, Connect's REST, the console and `moldau serve`.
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
  # Also accept a provider's tokens, with OAUTHBEARER. It must not issue the names admin and moldau-*, which are super users.
  oauth:
    jwksUrl: ""
    issuer: ""
    audience: ""
    # The claim with the user's name; sub if empty.
    userClaim: ""
    # A Secret whose ca.crt is the provider's authority, if that isn't a public one.
    caSecret: ""

# The schema registry, on port 8081 of the brokers.
schemaRegistry:
  enabled: false

# The listener for HTTP producers, on port 8082 of the brokers.
http:
  enabled: false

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
  # Log in with the password of any Kafka user, and have that user's rights. Without this and oidc, only admin logs in.
  login: false
  # Single sign-on with the provider of auth.oauth.
  oidc:
    clientId: ""
    # A Secret with the key clientSecret.
    secret: ""
    # Further properties of the console's --oidc file, such as `scope`.
    config: {}
  # Host names that browsers use, besides localhost and the Service's.
  hosts: []
  resources:
    memory: 256Mi
    cpu: 50m
    cpuLimit: ""

# `moldau serve`: views over HTTPS and PostgreSQL's protocol, for any Kafka user with Read. It needs tls and auth.
serve:
  enabled: false
  replicas: 1
  # Host names that HTTP clients use, besides localhost and the Service's.
  hosts: []
  # Sites whose pages may call it, such as https://app.example.
  origins: []
  resources:
    # The copies get a quarter, and go to disk beyond that.
    memory: 1Gi
    cpu: 100m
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
