# The manual is docs/operations/kubernetes.md.

# Number of brokers. Broker N is the pod NAME-N. Change it with `helm upgrade`.
replicas: 3

image:
  # The minimal image, in a registry that your nodes can reach.
  repository: localhost/ailurus
  # Give each build its own tag, because only a changed tag or digest replaces the pods.
  tag: latest
  # sha256:..., which takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The first part of all names. If empty, it comes from the name of the release.
fullnameOverride: ""
clusterDomain: cluster.local
# Whether the first addresses of pods and nodes are IPv6 addresses.
ipv6: false

# Settings of the brokers, such as `num.partitions: 6`. They are stored in an annotation of each pod,
# so give secrets through extraEnv. An unknown name is refused.
config: {}

# The broker sizes itself by the limits. Without a CPU limit, it may use all cores of its node.
# Kubernetes takes a limit as the request, unless you set one.
resources:
  requests:
    cpu: 1
  limits:
    memory: 2Gi

# The volume of each broker. Kubernetes does not let an upgrade change these values.
storage:
  size: 20Gi
  # If empty, the cluster's default class.
  className: ""

# Each broker takes a label of its node as its rack. This creates a ClusterRole that reads nodes.
racks:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

# A service and an address for each broker, for clients outside Kubernetes.
external:
  enabled: false
  # LoadBalancer, NodePort, or ClusterIP behind a gateway of your own.
  type: LoadBalancer
  # The host that a broker advertises. {id} stands for its id: kafka-{id}.example.com.
  # If empty with NodePort, the address of the broker's node.
  host: ""
  # In place of host: HOST:PORT for each broker, in the order of the ids.
  addresses: []
  # The port of each service.
  port: 9094
  # With NodePort, broker N gets this port plus N.
  firstNodePort: 30090
  # Annotations of each service. {id} stands for the broker's id.
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# TLS for clients and between brokers.
tls:
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # In place of existingSecret: cert-manager issues the certificate.
  certManager:
    issuerName: ""
    issuerKind: Issuer
    issuerGroup: cert-manager.io
    # Hosts and addresses in addition to those of the services and of `external`.
    extraNames: []
  requireClientCertificates: false
  # cluster.ssl.mode. A running cluster takes one step for each upgrade: accept, connect, require.
  betweenBrokers: require

# Clients authenticate with SCRAM.
auth:
  enabled: false
  # The first user, who is a super user. The chart's jobs act as this user.
  admin:
    name: admin
    # Either a Secret that has the password under `key`, or the password.
    existingSecret: ""
    key: password
    password: ""
  # Users that each install and upgrade creates or updates:
  #   - name: shop
  #     existingSecret: shop-password
  #     acls:
  #       - {operations: [write, create], topics: [orders]}
  #       - {operations: [read], topics: [orders-], groups: [shop-], prefixed: true}
  users: []
  # Whether users may do only what their ACLs allow.
  authorization: true
  # Further principals with all rights, such as User:ops.
  superUsers: []

# Topics, users, ACLs and more, as in a file for `ailurus apply` (docs/operations/apply.md). A job
# applies them after each install and upgrade:
#   topics:
#     - {name: orders, partitions: 6, settings: {retention.ms: 30d}}
#   users:
#     - {name: shop, password: {secret: shop, key: password}}
content: {}

apply:
  # Names of ConfigMaps with further files, such as Strimzi's.
  configMaps: []
  # Names of the Secrets that these files refer to.
  secrets: []
  # Whether the job deletes the objects that the content lacks. This also needs `confirm`.
  prune: false
  # Whether the job may delete objects and shorten retention. Otherwise such a plan fails the upgrade.
  confirm: false
  # Whether the job also sends the secrets that it cannot compare.
  resendSecrets: false

# The schema registry, on port 8081 of the service. It has TLS if tls.enabled is true.
registry:
  enabled: false
  # An Ingress for clients outside Kubernetes.
  ingress:
    # If empty, there is none.
    host: ""
    className: ""
    # A Secret with the certificate of the host. If empty, the Ingress serves plain HTTP.
    tlsSecret: ""
    annotations: {}

# The HTTP proxy, on port 8082. Its values are like those of the registry.
proxy:
  enabled: false
  ingress: {host: "", className: "", tlsSecret: "", annotations: {}}

# The built-in catalog of Iceberg tables, on port 8181. It needs iceberg.storage.url in `config`.
iceberg:
  enabled: false
  ingress: {host: "", className: "", tlsSecret: "", annotations: {}}

# The console is on the admin port, 9644.
console:
  # Whether this port has TLS, also for metrics. It needs tls.enabled and auth.enabled.
  tls: false
  ingress: {host: "", className: "", tlsSecret: "", annotations: {}}
  # The broker to which the Ingress leads. A session exists only on the broker that has created it.
  broker: 0

# The account of the brokers, through which they can get a role in a cloud.
serviceAccount:
  # The name of an account of your own. If empty, the chart creates one.
  existing: ""
  annotations: {}

metrics:
  # Whether /metrics is served without credentials.
  anonymous: false
  serviceMonitor:
    enabled: false
    # The entry of auth.users as which Prometheus scrapes, unless metrics are anonymous.
    user: ""
    interval: 30s
    labels: {}
  # The alert rules, as a PrometheusRule.
  rules:
    enabled: false
    labels: {}

# Only brokers may reach the port for brokers.
networkPolicy:
  enabled: true
  # Peers of a NetworkPolicy that may reach the ports 9092, 8081, 8082 and 8181. If empty, all may.
  clientsFrom: []
  # Peers that may reach port 9644. If empty, all may.
  metricsFrom: []
  # Further peers for the ports that have an Ingress: the pods of its controller.
  ingressFrom: []

rollout:
  # RollingUpdate, or OnDelete to restart each pod yourself.
  strategy: RollingUpdate
  # How long a broker that must stop waits until that is safe. It then stops in any case.
  waitSeconds: 3600
  # The time for the stop itself, and for all of the stop after a failed liveness probe.
  stopSeconds: 60

# The job that empties brokers before an upgrade or a rollback removes their pods.
decommission:
  enabled: true

disruptionBudget:
  enabled: true

# Whether brokers must be on different nodes and spread over zones: required, preferred or none.
spread:
  nodes: preferred
  zones: preferred

# The defaults satisfy the profile `restricted`. Set the three ids to null on OpenShift.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# These apply to the pods of brokers and jobs.
nodeSelector: {}
tolerations: []
priorityClassName: ""

# These apply to the pods of jobs.
jobs:
  podLabels: {}
  podAnnotations: {}

# These apply to the pods of brokers. The terms of `spread` are added to the affinity.
affinity: {}
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
