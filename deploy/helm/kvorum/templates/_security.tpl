{{/* The Secret with root's password; empty if the chart does not turn on authentication. */}}
{{- define "kvorum.authSecret" -}}
{{ (include "kvorum.secrets" . | fromJson).auth }}
{{- end }}

{{/* Takes the root and "client" or "peer". The name of that port's Secret; empty without TLS. */}}
{{- define "kvorum.tlsSecret" -}}
{{- if eq (last .) "peer" }}
{{- get (include "kvorum.secrets" (first .) | fromJson) "tls.peer" }}
{{- else }}
{{- include "kvorum.ownTlsSecret" . }}
{{- end }}
{{- end }}

{{/* The same, if the values name a Secret or an issuer. */}}
{{- define "kvorum.ownTlsSecret" -}}
{{- $root := first . }}
{{- $tls := get $root.Values.tls (last .) }}
{{- if and $tls.existingSecret $tls.issuerRef }}
{{- fail (printf "tls.%s: expected existingSecret or issuerRef, found both" (last .)) }}
{{- else if $tls.issuerRef }}
{{- include "kvorum.name" $root }}-{{ last . }}-tls
{{- else if and $tls.requireCertificate (not $tls.existingSecret) }}
{{- fail "tls.client.requireCertificate: expected tls.client.existingSecret or issuerRef, found neither" }}
{{- else }}
{{- $tls.existingSecret }}
{{- end }}
{{- end }}

{{/* Takes the root and a part: "auth" or "tls.peer". */}}
{{- define "kvorum.generatedSecret" -}}
{{ include "kvorum.name" (first .) }}-{{ eq (last .) "auth" | ternary "root-password" "peer-certificate" }}
{{- end }}

{{/*
The Secret of each part as JSON, empty for an open one. It is decided once, because it depends on lookups. Fails with
the problems of both parts, so that one correction is enough.
*/}}
{{- define "kvorum.secrets" -}}
{{- $key := print "kvorum secrets of " .Template.BasePath }}
{{- if not (hasKey .Release $key) }}
{{- $secrets := dict "auth" .Values.auth.existingSecret "tls.peer" (include "kvorum.ownTlsSecret" (list . "peer")) }}
{{- $problems := list }}
{{- range $part, $values := dict "auth" .Values.auth "tls.peer" .Values.tls.peer }}
{{- if not (or (get $secrets $part) $values.open) }}
{{- $present := include "kvorum.presentSecret" (list $ $part) }}
{{- $isAsked := kindIs "bool" $values.open }}
{{- $needsNone := and (eq $part "auth") $.Values.tls.client.requireCertificate (not $isAsked) }}
{{- if not (and $needsNone (has $present (list "" "(new)" "(unknown)" "(unseen)"))) }}
{{- $_ := set $secrets $part (include "kvorum.generatedSecret" (list $ $part)) }}
{{- with include "kvorum.whyNotGenerated" (dict "root" $ "part" $part "present" $present "isAsked" $isAsked) }}
{{- $problems = append $problems (print $part ": " (regexReplaceAll "\\s+" (trim .) " ")) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with $problems }}
{{- fail (print "\n" (join "\n" .) "\nSee \"Security\" in docs/guide/helm.md.") }}
{{- end }}
{{- $_ := set .Release $key (toJson $secrets) }}
{{- end }}
{{- get .Release $key }}
{{- end }}

{{/* Empty if a part may use the generated Secret. */}}
{{- define "kvorum.whyNotGenerated" -}}
{{- $generated := include "kvorum.generatedSecret" (list .root .part) }}
{{- $exists := lookup "v1" "Secret" .root.Release.Namespace $generated }}
{{- $own := print .part ".existingSecret" }}
{{- $orIssuer := eq .part "auth" | ternary "" ", tls.peer.issuerRef" }}
{{- $feature := eq .part "auth" | ternary "authentication" "TLS between members" }}
{{- if eq .present "(unseen)" }}
  expected {{ $own }}{{ $orIssuer }} or {{ .part }}.open=true, found none. Without access to the cluster, as under
  'helm template' or Argo CD, the chart cannot keep a generated Secret.
{{- else if and (eq .present $generated) (not $exists) }}
  expected the Secret {{ $generated }}, which this cluster uses, found none. Create it again, or set {{ $own }}.
{{- else if not (has .present (list $generated "" "(new)" "(unknown)")) }}
  expected a value for the Secret that this cluster uses, found none. To keep it, set {{ $own }}={{ .present }}
  {{- if eq .present (print (include "kvorum.name" .root) "-peer-tls") }}, or the former tls.peer.issuerRef{{ end }}.
{{- else if and (eq .present "") (not .isAsked) }}
  expected a choice, found a cluster without {{ $feature }}. To keep it so, set {{ .part }}.open=true. To turn it on,
  set {{ .part }}.open=false.
{{- else if and (eq .present "(unknown)") (not .isAsked) }}
  expected new volumes, found claims data-{{ include "kvorum.name" .root }}-N of which the chart has no record. If their
  cluster had no {{ $feature }}, set {{ .part }}.open=true. If it had, set {{ $own }}
  {{- if $exists }}={{ $generated }}, or the Secret that it used{{ end }}. If they are empty, set
  {{ .part }}.open=false.
{{- else if and (eq .part "auth") (include "kvorum.isRestoring" .root) }}
  expected auth.existingSecret or auth.open=true with restore.file, found neither. A restore brings back the backup's
  password.{{ if $exists }} If that is the generated one, set auth.existingSecret={{ $generated }}.{{ end }}
{{- end }}
{{- end }}

{{/*
Takes the root and a part. The Secret that the cluster uses now, or empty if that part is open. Otherwise "(new)"
without volumes, "(unknown)" for volumes without a record, or "(unseen)" where even the lookup of a list is empty.
*/}}
{{- define "kvorum.presentSecret" -}}
{{- $root := first . }}
{{- $part := last . }}
{{- $name := include "kvorum.name" $root }}
{{- $space := $root.Release.Namespace }}
{{- $live := lookup "apps/v1" "StatefulSet" $space $name }}
{{- if $live }}
{{- range dig "spec" "template" "spec" "volumes" list $live }}
{{- if eq .name (eq $part "auth" | ternary "auth" "peer-tls") }}{{ dig "secret" "secretName" "" . }}{{ end }}
{{- end }}
{{- else if not (lookup "apps/v1" "StatefulSet" $space "") -}}
(unseen)
{{- else if not (include "kvorum.hasClaims" $root) -}}
(new)
{{- else }}
{{- /* The first outlasts a StatefulSet that was deleted to change its volumes, and the second the release. */}}
{{- $record := lookup "v1" "ConfigMap" $space (print $name "-members") }}
{{- $kept := lookup "v1" "ConfigMap" $space (print $name "-uninstalled") }}
{{- if and (not $record) $kept }}
{{- range until 9 }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $space (printf "data-%s-%d" $name .) }}
{{- if and $claim (le $claim.metadata.creationTimestamp $kept.metadata.creationTimestamp) }}
{{- $record = $kept }}
{{- end }}
{{- end }}
{{- end }}
{{- dig "metadata" "annotations" (print "kvorum/" $part) "(unknown)" $record }}
{{- end }}
{{- end }}

{{/* The annotations that 'kvorum.presentSecret' reads. */}}
{{- define "kvorum.secretsRecord" -}}
kvorum/auth: {{ include "kvorum.authSecret" . | quote }}
kvorum/tls.peer: {{ include "kvorum.tlsSecret" (list . "peer") | quote }}
{{- end }}

{{/* With authentication, a node refuses to start if every client's certificate would also make it a member. */}}
{{- define "kvorum.checkAuthorities" -}}
{{- $clients := include "kvorum.tlsSecret" (list . "client") }}
{{- $peers := include "kvorum.tlsSecret" (list . "peer") }}
{{- $given := list .Values.settings .Values.extraEnv | toJson }}
{{- $hasAuth := include "kvorum.authSecret" . }}
{{- range pick (.Values.settings | default dict) "require-auth" "await-auth" "root-password-file" }}
{{- $hasAuth = or $hasAuth (not (has (toString .) (list "" "false" "0"))) }}
{{- end }}
{{- $mayHaveNames := or .Values.tls.peer.issuerRef (regexMatch "(?i)peer.cert.allowed|config.file" $given) }}
{{- if and $hasAuth .Values.tls.client.requireCertificate $peers (not $mayHaveNames) }}
{{- $ofClients := lookup "v1" "Secret" .Release.Namespace $clients | dig "data" "ca.crt" "" }}
{{- $ofPeers := lookup "v1" "Secret" .Release.Namespace $peers | dig "data" "ca.crt" "" }}
{{- $isShared := eq $clients $peers }}
{{- range regexFindAll "-----BEGIN[^-]+-----[^-]+" (b64dec $ofClients) -1 }}
{{- $isShared = or $isShared (contains (nospace .) (b64dec $ofPeers | nospace)) }}
{{- end }}
{{- if $isShared }}
{{- fail (print "tls.peer: expected an authority of its own, found that of the clients, whose certificates would pass "
  "as a member's. Set settings.peer-cert-allowed-cn to the common name of the members' certificate") }}
{{- end }}
{{- end }}
{{- end }}
