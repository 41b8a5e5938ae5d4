{{/* The template of the members' pods. Its defaults serve 'helm upgrade --reuse-values' from an earlier chart. */}}
{{- define "kvorum.memberPod" -}}
metadata:
  labels:
    app.kubernetes.io/name: {{ include "kvorum.name" . }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  # On SIGTERM a leader transfers leadership, which may take 15 s after the 5 s of preStop.
  terminationGracePeriodSeconds: 30
  {{- include "kvorum.account" . | nindent 2 }}
  {{- include "kvorum.pod" . | nindent 2 }}
  {{- with .Values.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: {{ toJson .Values.topologyKey }}
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{ include "kvorum.labels" . }}
  {{- if include "kvorum.isRestoring" . }}
  initContainers:
    {{- include "kvorum.restoreContainer" . | nindent 4 }}
  {{- end }}
  containers:
    - name: kvorum
      {{- include "kvorum.container" . | nindent 6 }}
      args: [serve]
      workingDir: /tmp # For the files of commands under 'kubectl exec'.
      ports:
        - { name: client, containerPort: 2379 }
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 } # Probes and metrics need no certificate here.
      {{- include "kvorum.memberEnv" . | nindent 6 }}
      # Replaying a large log may take ten minutes.
      startupProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 2
        timeoutSeconds: {{ (.Values.probes).startupTimeoutSeconds | default 1 | int }}
        failureThreshold: 300
      # A removed member stops listening, and must not be restarted before its pod is deleted.
      livenessProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 10
        timeoutSeconds: {{ (.Values.probes).livenessTimeoutSeconds | default 5 | int }}
        failureThreshold: 7
      readinessProbe:
        httpGet: { path: /readyz, port: metrics }
        periodSeconds: 3
        timeoutSeconds: {{ (.Values.probes).readinessTimeoutSeconds | default 2 | int }}
        failureThreshold: 2
      lifecycle:
        preStop: # Services need a moment to drop this pod.
          exec: { command: [sleep, "5"] }
      {{- with .Values.resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts:
        {{- include "kvorum.memberMounts" . | nindent 8 }}
  volumes:
    {{- include "kvorum.memberVolumes" . | nindent 4 }}
{{- end }}
