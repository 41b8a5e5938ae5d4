{{- $name := include "kvorum.name" . }}
{{- $count := int .Values.replicaCount }}
{{- /* A rollback runs the hooks that were rendered for its target, when the present size was unknown. */}}
{{- $events := list "pre-rollback" "post-rollback" }}
{{- /* The job needs a quorum, so it must not block other upgrades, which may be the repair. */}}
{{- if .Release.IsUpgrade }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if gt (dig "spec" "replicas" 0 $live | int) $count }}
{{- $events = concat $events (list "pre-upgrade" "post-upgrade") }}
{{- end }}
{{- end }}
{{- $endpoints := list }}
{{- range until $count }}
{{- $endpoints = append $endpoints (include "kvorum.clientUrl" (list $ (printf "%s-%d" $name .))) }}
{{- end }}
{{- if lt $count 9 -}}
# Removes members before their pods are deleted. The second run removes any that restarted and joined in between.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale
  labels: {{ include "kvorum.labels" . }}
  annotations:
    helm.sh/hook: {{ join "," $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  # It must not remove members after Helm has given up, by default after five minutes.
  activeDeadlineSeconds: {{ (.Values.scaling).deadlineSeconds | default 240 | int }}
  template:
    metadata:
      {{- include "kvorum.commandMetadata" (list . (print $name "-scale")) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "kvorum.account" . | nindent 6 }}
      {{- include "kvorum.commandPod" . | nindent 6 }}
      containers:
        - name: scale
          {{- include "kvorum.container" . | nindent 10 }}
          args: [member, prune, --timeout=20s{{ range untilStep $count 9 1 }}, {{ $name }}-{{ . }}{{ end }}]
          env:
            {{- include "kvorum.clientEnv" . | nindent 12 }}
            - name: KVORUM_ENDPOINTS
              value: {{ join "," $endpoints }}
          resources: {{ include "kvorum.commandResources" . }}
      {{- with include "kvorum.clientVolumes" . }}
          volumeMounts:
            {{- include "kvorum.clientMounts" $ | trim | nindent 12 }}
      volumes:
        {{- trim . | nindent 8 }}
      {{- end }}
{{- end }}
