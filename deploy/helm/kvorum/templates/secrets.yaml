{{- /*
A Secret is rendered only while it is missing, and as a hook. It is thus no part of a revision, so that no upgrade,
rollback or uninstallation changes or deletes it.
*/}}
{{- $name := include "kvorum.name" . }}
{{- $isRecorded := false }}
{{- range $part, $values := dict "auth" .Values.auth "tls.peer" .Values.tls.peer }}
{{- $secret := include "kvorum.generatedSecret" (list $ $part) }}
{{- if lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- $isRecorded = true }}
{{- else if and (eq (get (include "kvorum.secrets" $ | fromJson) $part) $secret) (not $values.existingSecret) }}
{{- $isRecorded = true }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{ include "kvorum.labels" $ }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1" # Before the scaling job, which mounts it.
data:
  {{- if eq $part "auth" }}
  password: {{ randAlphaNum 32 | b64enc }}
  {{- else }}
  {{- /* Nothing renews them, so they last a century. The authority's key is not kept, and signs nothing else. */}}
  {{- $days := 36500 }}
  {{- $authority := genCAWithKey (print $name "-peer-ca") $days (genPrivateKey "ecdsa") }}
  {{- $hosts := list (printf "*.%s-nodes.%s.svc" $name $.Release.Namespace) }}
  {{- $issued := genSignedCertWithKey (print $name "-peer") nil $hosts $days $authority (genPrivateKey "ecdsa") }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $issued.Cert }}
  tls.key: {{ b64enc $issued.Key }}
  {{- end }}
{{- end }}
{{- end }}
{{- if $isRecorded }}
---
# Tells the next installation which Secrets belong to the volumes that 'helm uninstall' has kept.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-uninstalled
  labels: {{ include "kvorum.labels" . }}
  annotations:
    helm.sh/hook: pre-delete
    {{- include "kvorum.secretsRecord" . | nindent 4 }}
{{- end }}
