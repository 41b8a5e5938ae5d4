{{/*
Not empty if the pods begin with a restore. An upgrade keeps that step while no pod is ready: it may correct the
values, and without the step the pods would form an empty cluster.
*/}}
{{- define "kvorum.isRestoring" -}}
{{- $restore := .Values.restore }}
{{- $isBucket := hasPrefix "s3://" $restore.file }}
{{- if and $isBucket $restore.existingClaim }}
{{- fail "restore: expected no existingClaim with a file in a bucket, found one" }}
{{- else if and (not $isBucket) (ne (empty $restore.file) (empty $restore.existingClaim)) }}
{{- fail "restore: expected both existingClaim and file, or a file that begins with s3://, found one" }}
{{- else if and (or $restore.at $restore.timeline) (not $restore.file) .Release.IsInstall }}
{{- fail "restore: expected a file with at or timeline, found none" }}
{{- else if and $restore.file .Release.IsInstall -}}
true
{{- else if $restore.file }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvorum.name" .) }}
{{- range dig "spec" "template" "spec" "initContainers" list $live }}
{{- if and (eq .name "restore") (not (dig "status" "readyReplicas" 0 $live)) }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The volume with the backup; empty for a bucket. The kubelet cannot mount one claim as two volumes. */}}
{{- define "kvorum.restoreVolume" -}}
{{- with .Values.restore.existingClaim }}
{{- and $.Values.backup.enabled (eq $.Values.backup.existingClaim .) | ternary "backups" "restore" }}
{{- end }}
{{- end }}

{{- define "kvorum.restoreContainer" -}}
{{- $restore := .Values.restore }}
{{- $volume := include "kvorum.restoreVolume" . }}
{{- $endpoints := list }}
{{- range until (int .Values.replicaCount) }}
{{- $endpoints = append $endpoints (include "kvorum.clientUrl" (list $ (printf "%s-%d" (include "kvorum.name" $) .))) }}
{{- end -}}
- name: restore
  {{- include "kvorum.container" . | nindent 2 }}
  # A pod that is recreated while the cluster serves must not restore again. 3 means "no such key".
  command:
    - sh
    - -c
    - kvorum get any --endpoints "$0" > /dev/null 2>&1; case $? in 0 | 3) ;; *) exec kvorum "$@" ;; esac
    - {{ join "," $endpoints }}
  args:
    - snapshot
    - restore
    - {{ include "kvorum.text" (print (empty $volume | ternary "" "/mnt/restore/") $restore.file) }}
    {{- range $flag := list "at" "timeline" }}
    {{- with get $restore $flag }}
    - {{ include "kvorum.text" (print "--" $flag "=" (kindIs "string" . | ternary . (toJson .))) }}
    {{- end }}
    {{- end }}
  {{- include "kvorum.memberEnv" . | nindent 2 }}
  resources: {{ toJson .Values.resources }}
  volumeMounts:
    {{- include "kvorum.memberMounts" . | nindent 4 }}
    {{- with $volume }}
    - { name: {{ . }}, mountPath: /mnt/restore, readOnly: true }
    {{- end }}
{{- end }}
