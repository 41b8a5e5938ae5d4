{{- $name := include "kvorum.name" . }}
{{- include "kvorum.checkAuthorities" . }}
{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" }}
{{- fail "podLabels: expected labels other than app.kubernetes.io/name, which selects the pods, found it" }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
  annotations: { kvorum/revision: {{ include "kvorum.revision" . | quote }} }
spec:
  replicas: {{ int .Values.replicaCount }} # Must match the ConfigMap {{ $name }}-members.
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # The first leader is elected when all have connected.
  minReadySeconds: 5 # A member that lost its data is ready shortly before it votes again.
  {{- if not .Values.unguardedRollout }}
  # Above every ordinal, because Kubernetes would stop a member while another is down. {{ $name }}-rollout does it.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 9 } }
  {{- end }}
  selector:
    matchLabels: {{ include "kvorum.labels" . }}
  template:
    {{- include "kvorum.memberPod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "kvorum.claim" .Values.persistence | nindent 8 }}
    {{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
    - metadata:
        name: backups
      spec:
        {{- include "kvorum.claim" .Values.backup | nindent 8 }}
    {{- end }}
