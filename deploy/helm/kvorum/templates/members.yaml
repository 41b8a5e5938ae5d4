{{- $name := include "kvorum.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicaCount) }}
{{- $pod := printf "%s-%d" $name . }}
{{- $members = append $members (print $pod "=" (include "kvorum.peerUrl" (list $ $pod))) }}
{{- end -}}
# One entry for each replica. A node joins the cluster that runs at these URLs, or forms one with all of them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  labels: {{ include "kvorum.labels" . }}
  annotations:
    kvorum/chart: {{ quote .Chart.Name }}
    kvorum/restore: {{ include "kvorum.restoreRecord" . | quote }}
    {{- include "kvorum.secretsRecord" . | nindent 4 }}
    {{- if include "kvorum.isRestoring" . }}
    kvorum/installation: {{ include "kvorum.installation" . | quote }}
    {{- end }}
data:
  KVORUM_INITIAL_CLUSTER: >-
    {{ join "," $members }}
