{{/*
Takes the root and the name of a pod that runs a command, not a node. A label by which the members attract or repel
each other is theirs alone: this pod would take a member's place, or find none. So is a request for a sidecar, which
would keep the job from ending, and may cut the rollout's init container off from the API server.
*/}}
{{- define "kvorum.commandMetadata" -}}
{{- $values := (first .).Values }}
{{- $excluded := $values.memberOnlyKeys | default list }}
{{- range $rules := omit ($values.affinity | default dict) "nodeAffinity" }}
{{- range $terms := $rules }}
{{- range $terms }}
{{- $selector := (.podAffinityTerm | default .).labelSelector | default dict }}
{{- $excluded = concat $excluded (keys ($selector.matchLabels | default dict)) }}
{{- range $selector.matchExpressions }}
{{- $excluded = append $excluded .key }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $labels := $values.podLabels | default dict | merge dict }}
{{- $annotations := $values.podAnnotations | default dict | merge dict }}
{{- range $excluded }}
{{- $_ := unset $labels . }}
{{- end }}
{{- range $values.memberOnlyKeys }}
{{- $_ := unset $annotations . }}
{{- end }}
{{- $injectors := list "sidecar.istio.io/inject" "istio.io/rev" "linkerd.io/inject" }}
{{- $injectors = concat $injectors (list "vault.hashicorp.com/agent-inject" "consul.hashicorp.com/connect-inject") }}
{{- range $map := list $labels $annotations }}
{{- range $injectors }}
{{- if not (has (get $map . | toString | lower) (list "false" "disabled")) }}
{{- $_ := unset $map . }}
{{- end }}
{{- end }}
{{- end -}}
labels:
  {{- set $labels "app.kubernetes.io/name" (last .) | toYaml | nindent 2 }}
{{- with $annotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kvorum.commandPod" -}}
{{ include "kvorum.pod" . }}
{{- with (.Values.affinity | default dict).nodeAffinity }}
affinity: { nodeAffinity: {{ toJson . }} }
{{- end }}
{{- end }}

{{/* A quota may require all four. 'helm upgrade --reuse-values' does not add the defaults of a newer chart. */}}
{{- define "kvorum.commandResources" -}}
{{- with .Values.commandResources }}
{{- toJson . }}
{{- else -}}
{ requests: { cpu: 50m, memory: 128Mi }, limits: { cpu: 100m, memory: 128Mi } }
{{- end }}
{{- end }}
