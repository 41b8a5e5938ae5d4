{{- if not .Values.unguardedRollout }}
{{- $members := include "kvorum.name" . }}
{{- $name := print $members "-rollout" }}
{{- $pods := list }}
{{- range until 9 }}
{{- $pods = append $pods (printf "%s-%d" $members .) }}
{{- end -}}
# Replaces outdated members: first those that are down, then the others one at a time while all are ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
spec:
  progressDeadlineSeconds: 86400 # A rollout waits for as long as a member is down.
  revisionHistoryLimit: 0
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $name }} }
  template:
    metadata:
      {{- include "kvorum.commandMetadata" (list . $name) | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 1
      {{- include "kvorum.commandPod" . | nindent 6 }}
      initContainers:
        - name: release # The pod is ready when this release is rolled out, which 'helm --wait' therefore awaits.
          {{- include "kvorum.container" . | nindent 10 }}
          args: [rollout, {{ $members }}, --until={{ include "kvorum.revision" . }}]
          resources: {{ include "kvorum.commandResources" . }}
      containers:
        - name: rollout
          {{- include "kvorum.container" . | nindent 10 }}
          args: [rollout, {{ $members }}]
          resources: {{ include "kvorum.commandResources" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, patch], resourceNames: [{{ $members }}] }
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames: [{{ join ", " $pods }}]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames: [{{ join ", " $pods }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }} }]
{{- end }}
