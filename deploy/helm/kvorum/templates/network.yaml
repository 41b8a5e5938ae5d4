{{- if .Values.networkPolicy.enabled -}}
# Without peer TLS, whoever reaches the peer port can act as a member.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvorum.name" . }}
  labels: {{ include "kvorum.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "kvorum.labels" . }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ include "kvorum.labels" . }}
      ports: [{ port: peer }, { port: client }]
    - from:
        {{- toYaml .Values.networkPolicy.clientsFrom | nindent 8 }}
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ include "kvorum.name" . }}-scale }
      ports: [{ port: client }, { port: metrics }]
    {{- if .Values.metrics.serviceMonitor.enabled }}
    - from:
        {{- toYaml .Values.networkPolicy.metricsFrom | nindent 8 }}
      ports: [{ port: metrics }]
    {{- end }}
{{- end }}
