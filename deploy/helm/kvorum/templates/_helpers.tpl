{{/*
The name of this cluster's objects. It is chosen once and kept in .Release, which all charts of a release share.
Pods' labels limit it to 52 characters.
*/}}
{{- define "kvorum.name" -}}
{{- $key := print "kvorum name of " .Template.BasePath }}
{{- if not (hasKey .Release $key) }}
{{- $name := .Values.fullnameOverride | default (include "kvorum.defaultName" .) }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
{{- fail (printf "release name: expected a letter and at most 51 letters, digits or dashes, found %q" $name) }}
{{- end }}
{{- with get .Release (print "kvorum owner of " $name) }}
{{- fail (printf "fullnameOverride: expected a name for each cluster, found %q in %s too" $name (dir .)) }}
{{- end }}
{{- $_ := set .Release (print "kvorum owner of " $name) .Template.BasePath }}
{{- $_ := set .Release $key $name }}
{{- end }}
{{- get .Release $key }}
{{- end }}

{{/*
An alias is part of it, unless the cluster was installed without it, by the chart of 0.3. The ConfigMap tells, because
the StatefulSet is deleted to change its volumes.
*/}}
{{- define "kvorum.defaultName" -}}
{{- $name := include "kvorum.withProduct" .Release.Name }}
{{- if ne .Chart.Name "kvorum" }}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members") | dig "metadata" "annotations" dict }}
{{- $isOfRelease := eq (get $live "meta.helm.sh/release-name") .Release.Name }}
{{- if not (and $isOfRelease (has (get $live "kvorum/chart") (list "" .Chart.Name))) }}
{{- $name = include "kvorum.withProduct" (print .Release.Name "-" (.Chart.Name | lower | replace "_" "-")) }}
{{- end }}
{{- end }}
{{- $name }}
{{- end }}

{{/*
Differs whenever the members' pods do, also under 'helm template', whose revision is always 1. It is computed once,
because the pods' template depends on a lookup.
*/}}
{{- define "kvorum.revision" -}}
{{- $key := print "kvorum revision of " .Template.BasePath }}
{{- if not (hasKey .Release $key) }}
{{- $_ := set .Release $key (print .Release.Revision "-" (include "kvorum.memberPod" . | sha256sum | trunc 10)) }}
{{- end }}
{{- get .Release $key }}
{{- end }}

{{/* The alerts recognize a job by this word. */}}
{{- define "kvorum.withProduct" -}}
{{ contains "kvorum" . | ternary . (print . "-kvorum") }}
{{- end }}

{{/* Also every selector, which cannot change in an existing installation. */}}
{{- define "kvorum.labels" -}}
{ app.kubernetes.io/name: {{ include "kvorum.name" . }} }
{{- end }}

{{- define "kvorum.clientScheme" -}}
http{{ if include "kvorum.tlsSecret" (list . "client") }}s{{ end }}
{{- end }}

{{/* Takes the root and a pod's name. The container must define POD_NAMESPACE. */}}
{{- define "kvorum.clientUrl" -}}
{{ include "kvorum.clientScheme" (first .) }}://{{ last . }}.{{ include "kvorum.name" (first .) }}-nodes
{{- ".$(POD_NAMESPACE).svc:2379" }}
{{- end }}

{{/* Takes the root and a pod's name. A wildcard certificate needs the longer name. */}}
{{- define "kvorum.peerUrl" -}}
{{- $root := first . }}
{{- if include "kvorum.tlsSecret" (list $root "peer") -}}
https://{{ last . }}.{{ include "kvorum.name" $root }}-nodes.{{ $root.Release.Namespace }}.svc:2380
{{- else -}}
http://{{ last . }}.{{ include "kvorum.name" $root }}-nodes:2380
{{- end }}
{{- end }}

{{/* A value as an argument or variable, in which the kubelet would expand $(NAME). JSON keeps large numbers whole. */}}
{{- define "kvorum.text" -}}
{{ kindIs "string" . | ternary . (toJson .) | replace "$" "$$" | toJson }}
{{- end }}

{{/* How the command line connects, in members' pods and in the scaling job. */}}
{{- define "kvorum.clientEnv" -}}
- name: POD_NAMESPACE
  valueFrom:
    fieldRef: { fieldPath: metadata.namespace }
{{- if include "kvorum.tlsSecret" (list . "client") }}
- { name: KVORUM_CACERT, value: /etc/kvorum/client/ca.crt }
{{- end }}
{{- if .Values.tls.client.requireCertificate }}
- { name: KVORUM_CERT, value: /etc/kvorum/client/tls.crt }
- { name: KVORUM_KEY, value: /etc/kvorum/client/tls.key }
{{- end }}
{{- if include "kvorum.authSecret" . }}
- { name: KVORUM_USER, value: root }
- { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/auth/password }
{{- end }}
{{- end }}

{{- define "kvorum.clientMounts" -}}
{{- if include "kvorum.tlsSecret" (list . "client") }}
- { name: client-tls, mountPath: /etc/kvorum/client, readOnly: true }
{{- end }}
{{- if include "kvorum.authSecret" . }}
- { name: auth, mountPath: /etc/kvorum/auth, readOnly: true }
{{- end }}
{{- end }}

{{/* Hides a key or a password from other users; 288 is 0440. Without an fsGroup, only root could then read it. */}}
{{- define "kvorum.keyMode" -}}
{{- if not (kindIs "invalid" (.Values.podSecurityContext | default dict).fsGroup) }}, defaultMode: 288{{ end }}
{{- end }}

{{- define "kvorum.clientVolumes" -}}
{{- with include "kvorum.tlsSecret" (list . "client") }}
- name: client-tls
  secret: { secretName: {{ quote . }}{{ include "kvorum.keyMode" $ }} }
{{- end }}
{{- with include "kvorum.authSecret" . }}
{{- $key := empty $.Values.auth.existingSecret | ternary "password" $.Values.auth.passwordKey | quote }}
- name: auth
  secret: { secretName: {{ quote . }}, items: [{ key: {{ $key }}, path: password }]{{ include "kvorum.keyMode" $ }} }
{{- end }}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "kvorum.pod" -}}
enableServiceLinks: false # They would set KVORUM_ variables that are not settings.
securityContext:
  {{- $strict := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" }}
  {{- $_ := set $strict "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- mergeOverwrite $strict (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The account of the members and the scaling job, which call no API of Kubernetes. */}}
{{- define "kvorum.account" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "kvorum.container" -}}
image: {{ print .Values.image.repository ":" .Values.image.tag | toJson }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
