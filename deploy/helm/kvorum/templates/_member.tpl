{{/* The settings that the chart makes, by flag name. */}}
{{- define "kvorum.settings" -}}
{{- $hasClientTls := include "kvorum.tlsSecret" (list . "client") }}
{{- $hasPeerTls := include "kvorum.tlsSecret" (list . "peer") }}
auto-join: "true"
cluster-scope: $(POD_NAMESPACE)
listen-client-urls: {{ include "kvorum.clientScheme" . }}://0.0.0.0:2379
advertise-client-urls: {{ include "kvorum.clientUrl" (list . "$(KVORUM_NAME)") }}
listen-peer-urls: http{{ if $hasPeerTls }}s{{ end }}://0.0.0.0:2380
initial-advertise-peer-urls: {{ include "kvorum.peerUrl" (list . "$(KVORUM_NAME)") }}
listen-metrics-urls: http://0.0.0.0:2381
{{- if not (and $hasClientTls $hasPeerTls) }}
allow-insecure: "true"
{{- end }}
{{- if $hasClientTls }}
cert-file: /etc/kvorum/client/tls.crt
key-file: /etc/kvorum/client/tls.key
{{- end }}
{{- if .Values.tls.client.requireCertificate }}
trusted-ca-file: /etc/kvorum/client/ca.crt
client-cert-auth: "true"
{{- end }}
{{- if $hasPeerTls }}
peer-cert-file: /etc/kvorum/peer/tls.crt
peer-key-file: /etc/kvorum/peer/tls.key
peer-trusted-ca-file: /etc/kvorum/peer/ca.crt
peer-client-cert-auth: "true"
{{- end }}
{{- if .Values.tls.peer.issuerRef }}
peer-cert-allowed-cn: {{ include "kvorum.name" . }}-peer
{{- end }}
{{- if include "kvorum.authSecret" . }}
root-password-file: /etc/kvorum/auth/password
{{- end }}
{{- if .Values.backup.enabled }}
backup-dir: /var/backups/kvorum
backup-interval: {{ quote .Values.backup.interval }}
backup-keep: {{ toJson .Values.backup.keep | quote }}
{{- end }}
{{- end }}

{{/* The environment of a member's containers. Nothing here depends on replicaCount, so scaling restarts no pod. */}}
{{- define "kvorum.memberEnv" -}}
{{- $own := include "kvorum.settings" . | fromYaml }}
{{- $fixed := list "name" "data-dir" "wal-dir" "join" "initial-cluster" "initial-cluster-state" "force-new-cluster" -}}
envFrom:
  - configMapRef: { name: {{ include "kvorum.name" . }}-members }
env:
  - name: KVORUM_NAME
    valueFrom:
      fieldRef: { fieldPath: metadata.name }
  {{- include "kvorum.clientEnv" . | nindent 2 }}
  - name: KVORUM_ENDPOINTS
    {{- /* DNS gives a replaced pod's old address for a while, but a certificate or a whitelist needs the name. */}}
    {{- $mayListHosts := list .Values.settings .Values.extraEnv | toJson | regexMatch "(?i)host.whitelist|config.file" }}
    {{- if or (include "kvorum.tlsSecret" (list . "client")) $mayListHosts }}
    value: {{ include "kvorum.clientUrl" (list . "$(KVORUM_NAME)") }}
    {{- else }}
    value: http://127.0.0.1:2379
    {{- end }}
  {{- range $name, $value := $own }}
  - name: KVORUM_{{ $name | upper | replace "-" "_" }}
    value: {{ quote $value }}
  {{- end }}
  {{- range $name, $value := .Values.settings }}
  {{- if or (hasKey $own $name) (has $name $fixed) }}
  {{- fail (printf "settings.%s: expected a setting that the chart does not manage, found one that it does" $name) }}
  {{- else if has $name ($.Files.Lines "settings.txt") }}
  - name: KVORUM_{{ $name | upper | replace "-" "_" }}
    value: {{ include "kvorum.text" $value }}
  {{- else if toString $value }}
  {{- /* Under --reuse-values, null does not remove a value. */}}
  {{- fail (printf "settings.%s: expected a flag of 'kvorum serve', found none. Remove it, or set it to \"\"" $name) }}
  {{- end }}
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* Not empty if the values mount a volume at /tmp. */}}
{{- define "kvorum.hasOwnTmp" -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean (toString .mountPath)) "/tmp" }}true{{ end }}{{ end }}
{{- end }}

{{- define "kvorum.memberMounts" -}}
- { name: data, mountPath: /var/lib/kvorum }
{{- if not (include "kvorum.hasOwnTmp" .) }}
- { name: kvorum-tmp, mountPath: /tmp }
{{- end }}
{{- include "kvorum.clientMounts" . }}
{{- if include "kvorum.tlsSecret" (list . "peer") }}
- { name: peer-tls, mountPath: /etc/kvorum/peer, readOnly: true }
{{- end }}
{{- if .Values.backup.enabled }}
- { name: backups, mountPath: /var/backups/kvorum }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "kvorum.memberVolumes" -}}
{{- if not (include "kvorum.hasOwnTmp" .) -}}
- { name: kvorum-tmp, emptyDir: {} }
{{- end }}
{{- include "kvorum.clientVolumes" . }}
{{- with include "kvorum.tlsSecret" (list . "peer") }}
- name: peer-tls
  secret: { secretName: {{ quote . }}{{ include "kvorum.keyMode" $ }} }
{{- end }}
{{- if and .Values.backup.enabled .Values.backup.existingClaim }}
- name: backups
  persistentVolumeClaim: { claimName: {{ quote .Values.backup.existingClaim }} }
{{- end }}
{{- if and (include "kvorum.isRestoring" .) (eq (include "kvorum.restoreVolume" .) "restore") }}
- name: restore
  persistentVolumeClaim: { claimName: {{ quote .Values.restore.existingClaim }}, readOnly: true }
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Takes the values with its size and storageClass. */}}
{{- define "kvorum.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ .size }} }
{{- end }}
