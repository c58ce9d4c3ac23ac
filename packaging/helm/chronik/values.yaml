# The number of nodes. The first three are the controllers. A new node receives its share of the
# replicas. A lower number first drains the last node, one at a time, and is refused for a controller.
replicaCount: 3

# The name of the Service for clients, and the beginning of all other names. Empty: the name of the release.
# Set it in a subchart. It cannot change after the installation.
fullnameOverride: ""

# An upgrade is refused if it would end a pod while another is down. With true, it ends no pod, and you delete those
# that are not ready. Set it back to false when they are, so that the others get the values too.
repair: false

# The image of packaging/Dockerfile. A tag can have a digest, as in 0.15.0@sha256:….
# Empty: the repository and the version in Chart.yaml.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The security protocol of the listener for clients: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
protocol: PLAINTEXT

# Further lines of server.properties, the same for all nodes. Example for TLS and authentication:
#   ssl.keystore.location=/etc/chronik/files/server.pem
#   sasl.enabled.mechanisms=SCRAM-SHA-512
#   authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
#   super.users=User:admin
#   bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=change-me]
properties: ""

# The content of a file of `chronik apply`, which the nodes apply before they are ready. Passwords and schemas come from
# extraEnv or /etc/chronik/files. Example: {topics: [{name: orders, partitions: 6}]}
# A number beyond 9007199254740991 needs quotes, because Helm would round it.
setup: {}

# An existing Secret whose files appear in /etc/chronik/files, such as keys and certificates. The certificate of the
# nodes needs the names that the notes of the installation show.
filesSecret: ""

# The name of a file in that Secret with the client properties of a super user. With TLS or authentication, a lower
# replicaCount needs it.
adminProperties: ""

# The secret that the nodes share, at least 32 characters. Empty: created by the first installation and kept by upgrades.
# To replace it, upgrade with NEW,OLD and then with NEW.
clusterSecret: ""
# Instead, a Secret of your own and its key.
existingSecret: ""
existingSecretKey: secret

# The volume of each node. docs/kubernetes.md shows how to enlarge it. An empty class selects the default of the cluster.
persistence:
  size: 20Gi
  storageClass: ""

# A second volume for the journal of each node; docs/sizing.md says when it pays. To add it to a running cluster, or to
# remove it, follow docs/kubernetes.md. Below 4Gi, the node lowers its default sizes of the journal.
journal:
  enabled: false
  size: 10Gi
  # Empty: the default of the cluster, not the class in persistence.
  storageClass: ""
  # Each node moves its journal to its data volume at its next start. This is the first step to remove the volume.
  moveBack: false

# Requests and limits of each node.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

# The jobs that check an upgrade, drain and remove a node, and create the secret if the chart is rendered without the cluster.
jobs:
  # How long an upgrade waits for a pod that is down before it is refused.
  waitSeconds: 120
  resources:
    requests: { cpu: 50m, memory: 64Mi }
    limits: { cpu: 500m, memory: 1Gi }
  annotations: {}
  # For example sidecar.istio.io/inject: "false", if a sidecar keeps the jobs from ending.
  podAnnotations: {}
  podLabels: {}

# Access from outside Kubernetes, through a Service for each node. It has the same protocol as the listener inside.
external:
  # Empty, NodePort or LoadBalancer.
  type: ""
  # The port of a load balancer, and that of the first node with NodePort. The others follow it.
  port: 9094
  firstNodePort: 31092
  # The advertised host of each node, or a domain in which the pods have their names: kafka-1.DOMAIN. Without both,
  # NodePort advertises the address of the machine.
  hosts: []
  domain: ""
  annotations: {}
  # LoadBalancer needs it, unless clients must log in. 0.0.0.0/0 admits all hosts.
  loadBalancerSourceRanges: []

# Serves records over HTTP at port 8082 of the Service for clients, with the authentication of Kafka's clients. It uses
# TLS if the protocol does.
httpProxy:
  enabled: false

# Sets broker.rack to this label of the machine, such as topology.kubernetes.io/zone, so that the replicas of a partition are
# in different zones, and consumers with client.rack read in their own zone. The chart then creates a ClusterRole that reads
# nodes.
rackLabel: ""

nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Empty: different machines and zones, where that is possible.
topologySpreadConstraints: []

podAnnotations: {}
podLabels: {}
# Any user works. On OpenShift, set runAsUser and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# Annotations give the nodes an identity at a cloud, for tiered storage. The default name is that of the release.
serviceAccount:
  create: false
  name: ""
  annotations: {}

extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Objects of the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  # With SASL: a Secret with the keys username and password of a user who may describe the cluster.
  loginSecret: ""
  # With TLS: a Secret with the key ca.crt. The certificates of the nodes must name the Service, NAME.NAMESPACE.svc.
  caSecret: ""
  # Further or other fields of the endpoint, such as tlsConfig.serverName or a client certificate.
  endpoint: {}
prometheusRule:
  enabled: false
  labels: {}
