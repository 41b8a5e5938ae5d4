{{/* Not empty if the pods begin with a restore. It is decided once, because it depends on lookups. */}}
{{- define "kvorum.isRestoring" -}}
{{- $restore := .Values.restore }}
{{- $isBucket := hasPrefix "s3://" $restore.file }}
{{- $key := print "kvorum restore of " .Template.BasePath }}
{{- if and $isBucket $restore.existingClaim }}
{{- fail "restore: expected no existingClaim with a file in a bucket, found one" }}
{{- else if and (not $isBucket) (ne (empty $restore.file) (empty $restore.existingClaim)) }}
{{- fail "restore: expected both existingClaim and file, or a file that begins with s3://, found one" }}
{{- else if and (or $restore.at $restore.timeline $restore.bumpRevision) (not $restore.file) .Release.IsInstall }}
{{- fail "restore: expected a file with at, timeline or bumpRevision, found none" }}
{{- else if $restore.file }}
{{- if not (hasKey .Release $key) }}
{{- $_ := set .Release $key (include "kvorum.isRestoreDue" .) }}
{{- end }}
{{- get .Release $key }}
{{- end }}
{{- end }}

{{/*
Not empty if the requested restore has yet to happen, and empty if the cluster came from it. Fails for any other
cluster. Helm's IsInstall does not tell: an upgrade follows a failed installation, or enables a dependency. The
StatefulSet may be missing because it was deleted to change its volumes.
*/}}
{{- define "kvorum.isRestoreDue" -}}
{{- $name := include "kvorum.name" . }}
{{- $space := .Release.Namespace }}
{{- $live := lookup "apps/v1" "StatefulSet" $space $name }}
{{- $members := lookup "v1" "ConfigMap" $space (print $name "-members") }}
{{- $record := dig "metadata" "annotations" "kvorum/restore" "" $members }}
{{- $hasVolumes := or (dig "spec" "replicas" 0 $live) (and $members (include "kvorum.hasClaims" .)) }}
{{- $isSame := eq (trimSuffix "-pending" $record) (include "kvorum.restoreId" .) }}
{{- $isPending := hasSuffix "-pending" $record }}
{{- if and $hasVolumes (not $record) }}
{{- $history := include "kvorum.restoreHistory" . }}
{{- /* Without a StatefulSet or its history, nothing tells whether the volumes are empty, restored or another's. */}}
{{- $isSame = and (ne $history "other") (or $live (ne $history "empty")) }}
{{- end }}
{{- $isStarting := and (include "kvorum.restoreArgsIn" $live) (not (dig "status" "readyReplicas" 0 $live)) }}
{{- if or $isStarting (and (not $live) (or $isPending (not $hasVolumes))) -}}
true
{{- else if not (and $isSame $hasVolumes) }}
{{- fail (print "restore: expected a new cluster, found " $name ", which has no record of starting from this backup. "
  "To replace its data, uninstall it, delete its claims data-" $name "-N, and install it again. To keep its data, set "
  "restore.file and restore.existingClaim to \"\"") }}
{{- end }}
{{- end }}

{{/* Not empty if a member's claim exists. */}}
{{- define "kvorum.hasClaims" -}}
{{- $name := include "kvorum.name" . }}
{{- range until 9 }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
{{- if and $claim (not $claim.metadata.deletionTimestamp) }}true{{ end }}
{{- end }}
{{- end }}

{{/*
The charts up to 0.4 left no record, so the StatefulSet's revisions tell whether the cluster came from this restore:
"same", "other", "unknown" if the first has been dropped, or "empty".
*/}}
{{- define "kvorum.restoreHistory" -}}
{{- $requested := include "kvorum.restoreArgs" . | fromYamlArray | toJson }}
{{- $found := list }}
{{- range (lookup "apps/v1" "ControllerRevision" .Release.Namespace "").items }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) (include "kvorum.name" $) }}
{{- $args := include "kvorum.restoreArgsIn" .data }}
{{- $isTelling := or (ne $args "") (eq (int .revision) 1) }}
{{- $found = append $found (eq $args $requested | ternary "same" ($isTelling | ternary "other" "unknown")) }}
{{- end }}
{{- end }}
{{- has "same" $found | ternary "same" (sortAlpha $found | first | default "empty") }}
{{- end }}

{{/* Takes a StatefulSet. The arguments of its restore step as JSON; empty without one. */}}
{{- define "kvorum.restoreArgsIn" -}}
{{- range dig "spec" "template" "spec" "initContainers" list . }}
{{- if eq .name "restore" }}{{ toJson .args }}{{ end }}
{{- end }}
{{- end }}

{{- define "kvorum.restoreId" -}}
{{- $args := include "kvorum.restoreArgs" . | fromYamlArray | toJson }}
{{- print .Values.restore.existingClaim $args | sha256sum | trunc 16 }}
{{- end }}

{{/*
Tells this installation from an earlier one whose volumes were kept. It is drawn once, and the ConfigMap remembers it.
Under 'helm template', where even the lookup of a list is empty, it is constant so that each rendering is the same.
*/}}
{{- define "kvorum.installation" -}}
{{- $key := print "kvorum installation of " .Template.BasePath }}
{{- if not (hasKey .Release $key) }}
{{- $members := lookup "v1" "ConfigMap" .Release.Namespace (print (include "kvorum.name" .) "-members") }}
{{- $new := empty (lookup "apps/v1" "StatefulSet" .Release.Namespace "") | ternary "rendered" (randAlphaNum 16) }}
{{- $_ := set .Release $key (dig "metadata" "annotations" "kvorum/installation" $new $members) }}
{{- end }}
{{- get .Release $key }}
{{- end }}

{{/* What the ConfigMap remembers for later upgrades. A finished restore's record lasts as long as its data. */}}
{{- define "kvorum.restoreRecord" -}}
{{- if .Values.restore.file }}
{{- include "kvorum.restoreId" . }}{{ if include "kvorum.isRestoring" . }}-pending{{ end }}
{{- else }}
{{- $name := include "kvorum.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $members := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members") }}
{{- $record := dig "metadata" "annotations" "kvorum/restore" "none" $members }}
{{- $isFinished := or (not (hasSuffix "-pending" $record)) (dig "status" "readyReplicas" 0 $live) }}
{{- if and (ne $record "none") $isFinished (or $live (include "kvorum.hasClaims" .)) }}
{{- trimSuffix "-pending" $record }}
{{- else -}}
none
{{- end }}
{{- end }}
{{- end }}

{{/* The volume with the backup; empty for a bucket. The kubelet cannot mount one claim as two volumes. */}}
{{- define "kvorum.restoreVolume" -}}
{{- with .Values.restore.existingClaim }}
{{- and $.Values.backup.enabled (eq $.Values.backup.existingClaim .) | ternary "backups" "restore" }}
{{- end }}
{{- end }}

{{- define "kvorum.restoreArgs" -}}
{{- $restore := .Values.restore -}}
- snapshot
- restore
- {{ include "kvorum.text" (print (empty $restore.existingClaim | ternary "" "/mnt/restore/") $restore.file) }}
{{- range $flag := list "at" "timeline" }}
{{- with get $restore $flag }}
- {{ include "kvorum.text" (print "--" $flag "=" (kindIs "string" . | ternary . (toJson .))) }}
{{- end }}
{{- end }}
{{- /* As text, because 'with' would drop the number 0. */}}
{{- with get $restore "bumpRevision" | toJson | trimAll "\"" | replace "null" "" }}
- --bump-revision={{ . }}
{{- end }}
{{- end }}

{{- define "kvorum.restoreContainer" -}}
{{- $volume := include "kvorum.restoreVolume" . }}
{{- $endpoints := list }}
{{- range until (int .Values.replicaCount) }}
{{- $endpoints = append $endpoints (include "kvorum.clientUrl" (list $ (printf "%s-%d" (include "kvorum.name" $) .))) }}
{{- end -}}
- name: restore
  {{- include "kvorum.container" . | nindent 2 }}
  # A recreated pod must not restore again. The marker says that this restore found the volume without a node, so any
  # data is its own. A pod with a new volume joins if the cluster serves; 3 means "no such key".
  command:
    - sh
    - -c
    - |
      marker=/var/lib/kvorum/.chart-restore
      id={{ print (include "kvorum.restoreId" .) (include "kvorum.installation" .) | sha256sum | trunc 32 }}
      if [ ! -e "${KVORUM_DATA_DIR:-/var/lib/kvorum}/member.json" ]; then
        echo "$id" > "$marker" && sync "$marker" || exit
      elif grep -qsx "$id" "$marker"; then
        echo "Skipped the restore: this volume's cluster already started from the same restore values."
        exit
      fi
      kvorum get any --endpoints "$0" > /dev/null 2>&1
      case $? in 0 | 3) echo "Skipped the restore: the cluster is serving." ;; *) exec kvorum "$@" ;; esac
    - {{ join "," $endpoints }}
  args:
    {{- include "kvorum.restoreArgs" . | nindent 4 }}
  {{- include "kvorum.memberEnv" . | nindent 2 }}
  resources: {{ toJson .Values.resources }}
  volumeMounts:
    {{- include "kvorum.memberMounts" . | nindent 4 }}
    {{- with $volume }}
    - { name: {{ . }}, mountPath: /mnt/restore, readOnly: true }
    {{- end }}
{{- end }}
