# Turns on every optional part of the chart, with text that YAML, a shell or the kubelet would interpret.
replicaCount: 5
image: { repository: registry.example/kvorum, tag: "1", pullPolicy: Always, pullSecrets: [registry] }
settings: { quota-backend-bytes: 8000000000, audit-writes: true, audit-log: "/logs/$(KVORUM_NAME) $$ 'a\": #b`c`" }
persistence: { size: 1.5Ti, storageClass: "123" }
tls:
  client: { issuerRef: { name: clients }, extraDnsNames: ["*.example"], requireCertificate: true }
  peer: { issuerRef: { name: peers, kind: ClusterIssuer } }
auth: { existingSecret: "true", passwordKey: "1" }
backup: { enabled: true, keep: 1000000, storageClass: cold }
restore: { existingClaim: old, file: "a, $(b).db", at: 3000000001, timeline: "$(b)" }
probes: { startupTimeoutSeconds: 3, livenessTimeoutSeconds: 9, readinessTimeoutSeconds: 3 }
scaling: { deadlineSeconds: 600 }
serviceAccountName: "1"
metrics: { serviceMonitor: { enabled: true }, prometheusRule: { enabled: true }, labels: { release: "1" } }
service: { type: NodePort, annotations: { note: "a: b" } }
networkPolicy: { clientsFrom: [{ namespaceSelector: { matchLabels: { team: shop } } }] }
resources: { limits: { cpu: 2 } }
podLabels: { tier: "1", team: shop, backend: store }
podAnnotations: { note: "{{ .Release.Name }}", scrape: "true" }
memberOnlyKeys: [backend, scrape]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: team, operator: Exists }] }]
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - { topologyKey: zone, labelSelector: { matchLabels: { tier: "1" } } }
nodeSelector: { disk: ssd }
tolerations: [{ key: store, operator: Exists }]
priorityClassName: high
extraEnv: [{ name: OTEL_SERVICE_NAME, value: store }]
extraVolumes: [{ name: logs, emptyDir: {} }]
extraVolumeMounts: [{ name: logs, mountPath: /logs }]
