# See docs/guide/helm.md, whose table is generated from this file: keep each value on one line, below its comment.

# For a parent chart's `condition`. This chart ignores it.
enabled: true
# The name of the objects. Empty: from the release's name and the alias. Fixed at installation.
fullnameOverride: ""
# Members, from 1 to 9. Three tolerate one failure, and five tolerate two.
replicaCount: 3

image:
  # Where you pushed the image of `deploy/docker/Dockerfile`.
  repository: kvorum
  # The image's tag, optionally followed by `@` and a digest. A release's archive has its version here.
  tag: latest
  # `Always`, `IfNotPresent` or `Never`. Empty: Kubernetes' default.
  pullPolicy: ""
  # Names of Secrets with registry credentials.
  pullSecrets: []

# Other settings of `kvorum serve` by flag name, such as `{engine: rocksdb}`. Those that the chart sets are refused.
settings: {}

persistence:
  # Size of each member's volume. Fixed at installation.
  size: 10Gi
  # Its storage class. Empty: the default class. Fixed at installation.
  storageClass: ""

tls:
  client:
    # A Secret with `tls.crt`, `tls.key` and `ca.crt`. Turns on TLS for clients.
    existingSecret: ""
    # Or a cert-manager issuer, as `{name: NAME, kind: Issuer}`.
    issuerRef: {}
    # More DNS names for cert-manager's certificate.
    extraDnsNames: []
    # Refuse clients without a certificate from `ca.crt`.
    requireCertificate: false
  peer:
    # `true`: generate no certificate, and use no TLS between members. `false`: turn it on in an existing cluster.
    open: null
    # A Secret with `tls.crt`, `tls.key` and `ca.crt`, in place of the generated one. It overrides `open`.
    existingSecret: ""
    # Or a cert-manager issuer, as `{name: NAME, kind: Issuer}`.
    issuerRef: {}

auth:
  # `true`: generate no password, and do not turn on authentication. `false`: turn it on in an existing cluster.
  open: null
  # A Secret with root's password, in place of the generated one. It overrides `open`.
  existingSecret: ""
  # The password's key in that Secret.
  passwordKey: password

backup:
  # Every member takes scheduled backups.
  enabled: false
  # Time between backups.
  interval: 1h
  # How many of its backups each member keeps.
  keep: 24
  # A ReadWriteMany claim for all members. Empty: a volume for each, which is fixed at installation.
  existingClaim: ""
  # Size of each member's backup volume.
  size: 20Gi
  # Its storage class. Empty: the default class.
  storageClass: ""

restore:
  # A claim that all members can mount, with a backup to start from. Only for a new cluster.
  existingClaim: ""
  # The path of a backup or an archive in that volume. Or, without a claim, an archive's `s3://` URL.
  file: ""
  # The archive's moment: a revision, `@` and a Unix time, or a time such as `2030-01-02T14:30:05Z`. Empty: its end.
  at: ""
  # The archive's timeline, if the restore asks for one.
  timeline: ""
  # The restore's `--bump-revision`. Empty: continue above every earlier revision.
  bumpRevision: ""

metrics:
  serviceMonitor:
    # Create a ServiceMonitor for the Prometheus Operator.
    enabled: false
    # Time between scrapes.
    interval: 30s
  prometheusRule:
    # Create a PrometheusRule with the alerts. One serves all releases that a Prometheus scrapes.
    enabled: false
  # Labels by which your Prometheus selects both.
  labels: {}

service:
  # Type of the clients' Service: `ClusterIP`, `NodePort` or `LoadBalancer`.
  type: ClusterIP
  # Its annotations.
  annotations: {}

networkPolicy:
  # Create a NetworkPolicy. Only members may reach the peer port.
  enabled: true
  # Who may reach the client and metrics ports. The default is the release's namespace.
  clientsFrom: [{ podSelector: {} }]
  # Who else may reach the metrics port, if there is a ServiceMonitor. The default is every namespace.
  metricsFrom: [{ namespaceSelector: {} }]

probes:
  # How long the kubelet waits for a starting member's response.
  startupTimeoutSeconds: 1
  # The same for the liveness probe. Seven failures in a row restart the member.
  livenessTimeoutSeconds: 5
  # The same for the readiness probe. Two failures in a row take the member out of the Service.
  readinessTimeoutSeconds: 2

scaling:
  # Time limit of the job that removes members. Keep it below Helm's `--timeout`.
  deadlineSeconds: 240

# Let Kubernetes replace the pods, which can cost the quorum while a member is down.
unguardedRollout: false
# An existing ServiceAccount for the members, such as one with access to a bucket. Empty: the namespace's default.
serviceAccountName: ""
# The memory limit decides the default quota. A CPU limit would delay heartbeats.
resources: { requests: { cpu: 500m, memory: 1Gi }, limits: { memory: 1Gi } }
# Of the rollout's and the scaling job's containers. Empty: 128Mi, and 50m of CPU with a limit of 100m.
commandResources: {}
# The pods' user and groups. Set each to `null` where the platform assigns them.
podSecurityContext: { runAsUser: 1654, runAsGroup: 1654, fsGroup: 1654 }
# More labels of all pods. Those that `affinity` selects by go only to the members.
podLabels: {}
# Annotations of all pods.
podAnnotations: {}
# Keys of `podLabels` and `podAnnotations` that only the members get.
memberOnlyKeys: []
# Members are spread over the values of this node label, where possible.
topologyKey: kubernetes.io/hostname
# Affinity of the members' pods. Its `nodeAffinity` applies to all pods.
affinity: {}
# Node selector of all pods.
nodeSelector: {}
# Tolerations of all pods.
tolerations: []
# Priority class of all pods.
priorityClassName: ""
# More environment variables, in Kubernetes' form.
extraEnv: []
# More volumes, such as a Secret with a JWT key.
extraVolumes: []
# Where the members mount them.
extraVolumeMounts: []
