# Set image.repository and image.tag; everything else has a default that works.
# Each value is checked against values.schema.json.

# How many brokers there are. Change it with `helm upgrade --set replicas=5` or `kubectl scale`: brokers join by
# themselves, and leave only after their data has moved. No running pod restarts for it.
# null: three at the install, and afterwards as many as there are.
replicas: null

# With min and max, the operator sets the number of brokers by the load, in place of replicas. min is at least
# replicationFactor and voters. settings.scale_down_after and settings.target_load_percent tune it.
autoscale: null                # such as {min: 3, max: 9}; false turns it off again

# The API server refuses a change of version that changes the size too, as helm rollback or helm template can give.
# Set false if you may not create cluster-wide objects. Kubernetes before 1.30 gets no policy.
admissionPolicy: true

# No image is published. Build one with `make dist`, push it to your registry, and name it here. The default works
# only on machines into which an image of that name was loaded.
image:
  repository: ister            # such as registry.example.com/ister
  tag: ""                      # empty: the chart's appVersion
  digest: ""                   # sha256:...
  pullPolicy: IfNotPresent
  pullSecrets: []

# Copies of topics that do not ask for a number. The PodDisruptionBudget follows it.
replicationFactor: 3

# Brokers that vote on the cluster's metadata: 1, 3, 5 or 7.
voters: 3

# Further settings of the brokers, by their names in a config file: see `ister broker --help`.
# An unknown name is refused. A change restarts the brokers, one after the other.
settings: {}
  # auto_create_topics: false
  # default_partitions: 12

storage:
  # Raise it, and the volumes grow, if their StorageClass has allowVolumeExpansion. They never shrink.
  size: 100Gi
  # Only where the chart is rendered without access to Kubernetes (helm template, Argo CD): before you raise size, put
  # the size of the first install here. Kubernetes refuses to change that one.
  initialSize: ""
  className: ""                # empty: the cluster's default; "-": none
  # The volume of a broker that was decommissioned is deleted. Never one that may hold the last copy of anything.
  deleteRetired: true

# Tiered storage: where old records of topics with remote.storage.enable=true go. Set location or existingClaim. To
# tier new topics by default, run `ister admin config set log.remote.storage.enable=true` afterwards.
remoteStore:
  location: ""                 # such as s3://BUCKET/PREFIX?region=eu-west-1, or ...?endpoint=HOST:PORT
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Brokers read it when they start.
  credentialsSecret: ""
  # Or a role for the brokers' ServiceAccount, such as {eks.amazonaws.com/role-arn: "arn:aws:iam::123:role/ister"}.
  serviceAccountAnnotations: {}
  # A Secret with the key ca.crt, if the service's certificate comes from a CA of your own.
  caSecret: ""
  # In place of a bucket: a ReadWriteMany PersistentVolumeClaim, which every broker mounts.
  existingClaim: ""

resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

tls:
  # Every port speaks TLS, with certificates that the cluster makes by itself.
  enabled: true
  # The CA that signs them is made at the first start and kept in a Secret. Or name a Secret of your own, which has the
  # certificate and its key in one PEM file.
  caSecret: ""
  caKey: ca.pem
  # Or have cert-manager make the CA.
  certManager:
    enabled: false
    issuerRef: {}              # {name: root, kind: ClusterIssuer}

logins:
  # Nobody gets in without a login, from the first moment. The user admin may do everything, and makes the other users.
  # It needs TLS. With false, whoever reaches a broker may do everything.
  enabled: true
  # The admin's password is made at the first start and kept in the Secret NAME-admin. Or name a Secret of your own,
  # with the key password and 8 characters or more. It is the first password; changing the Secret later changes nothing.
  adminSecret: ""

# For the issuers in settings.oidc_issuer and settings.oidc_more_issuers.
oidc:
  # A Secret with the key ca.crt, if an issuer's certificate comes from a CA of your own. It is mounted as
  # /run/ister-oidc/ca.crt, which becomes the default of settings.oidc_ca_file.
  caSecret: ""
  # An issuer is this Kubernetes cluster, so brokers get their pod's token to fetch its keys. auto looks for an issuer
  # that begins with https://kubernetes.default.svc.
  serviceAccounts: auto        # or true, false

# Copies of a partition are spread over the zones of the machines (topology.kubernetes.io/zone). Reading the zone
# of a machine needs a ClusterRole.
racks:
  fromZones: true

# Further ports of every broker and of the Service, with the same TLS and logins. networkPolicy.clientsFrom covers them.
schemaRegistry:
  enabled: false               # port 8081
http:
  enabled: false               # port 8082: produce, receive and acknowledge
mqtt:
  enabled: false               # port 8883, or 1883 without TLS
  rules: []                    # such as ["sensors/#=readings"]

# Clients outside the Kubernetes cluster. Each broker needs an address of its own.
external:
  enabled: false
  type: NodePort               # or LoadBalancer
  # What clients connect to. {ordinal} stands for the broker's number. Empty with NodePort: the machine's address.
  host: ""
  # With NodePort broker N has port + N; with LoadBalancer each has this port.
  port: 31090
  # The Services' externalTrafficPolicy. Cluster hides the addresses of clients, also from networkPolicy.clientsFrom.
  # With Local, a node port answers only on its broker's machine. Empty: Cluster for NodePort, Local for LoadBalancer.
  trafficPolicy: ""
  # For how many brokers there are Services; may be more than run. With LoadBalancer, each is a load balancer to pay for.
  brokersMax: 9
  annotations: {}
  # A certificate for these addresses: a Secret with the certificate and its key in one PEM file, such as cert-manager
  # makes with additionalOutputFormats: [{type: CombinedPEM}]. Empty: that of the cluster's own CA.
  certificateSecret: ""
  certificateKey: tls-combined.pem

# A broker that is told to end waits until the others can do without it. This bounds the wait of one that comes back,
# and of one that leaves for good, whose data has to move first.
waits:
  restart: 15m
  leave: 24h

operator:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}
  # Only if you switched authorization on by hand: a Secret with the key token, from `ister admin tokens create`.
  tokenSecret: ""
  podAnnotations: {}
  podLabels: {}

networkPolicy:
  enabled: true
  # Who may connect, as in `from` of a NetworkPolicy. Empty: everybody.
  clientsFrom: []
  adminFrom: []
  # Who may read metrics, which name topics and groups, without a login on port 9040. Empty: the pods of Prometheus if
  # monitoring.serviceMonitor is enabled, and otherwise nobody.
  metricsFrom: []

monitoring:
  serviceMonitor: {enabled: false, interval: 15s, labels: {}}
  alerts: {enabled: false, labels: {}}
  dashboard: {enabled: false, labels: {grafana_dashboard: "1"}}

# Pods run as user and group 65532, except on OpenShift, which gives them its own. auto looks for OpenShift's API.
openshift: auto                # or true, false
# Fields that replace those of the pods' securityContext, such as {runAsUser: 1000, fsGroup: 1000}. null removes one.
podSecurityContext: {}

# The name of the StatefulSet, with which all other names begin. Empty: made from the name of the release. Never
# change it later: volumes are found by it.
fullnameOverride: ""

# For the brokers' pods. The operator's pod has operator.podAnnotations and operator.podLabels.
podAnnotations: {}
podLabels: {}
affinity: {}                   # the chart adds a preference for machines without a broker

# For the brokers' pods and the operator's.
nodeSelector: {}
tolerations: []
priorityClassName: ""

clusterDomain: cluster.local
