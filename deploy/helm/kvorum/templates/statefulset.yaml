{{- $name := include "kvorum.name" . }}
{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" }}
{{- fail "podLabels: expected labels other than app.kubernetes.io/name, which selects the pods, found it" }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
  annotations: { kvorum/chart: {{ quote .Chart.Name }}, kvorum/revision: {{ quote .Release.Revision }} }
spec:
  replicas: {{ int .Values.replicaCount }} # Must match the ConfigMap {{ $name }}-members.
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # The first leader is elected when all have connected.
  minReadySeconds: 5 # A member that lost its data is ready shortly before it votes again.
  {{- if not .Values.unguardedRollout }}
  # Above every ordinal, because Kubernetes would stop a member while another is down. {{ $name }}-rollout does it.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 9 } }
  {{- end }}
  selector:
    matchLabels: {{ include "kvorum.labels" . }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ $name }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      # On SIGTERM a leader transfers leadership, which may take 15 s after the 5 s of preStop.
      terminationGracePeriodSeconds: 30
      {{- include "kvorum.account" . | nindent 6 }}
      {{- include "kvorum.pod" . | nindent 6 }}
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
        {{- include "kvorum.restoreContainer" . | nindent 8 }}
      {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.container" . | nindent 10 }}
          args: [serve]
          workingDir: /tmp # For the files of commands under 'kubectl exec'.
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 } # Probes and metrics need no certificate here.
          {{- include "kvorum.memberEnv" . | nindent 10 }}
          # Replaying a large log may take ten minutes.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            failureThreshold: 300
          # A removed member stops listening, and must not be restarted before its pod is deleted.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 7
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 3
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop: # Services need a moment to drop this pod.
              exec: { command: [sleep, "5"] }
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            {{- include "kvorum.memberMounts" . | nindent 12 }}
      volumes:
        {{- include "kvorum.memberVolumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "kvorum.claim" .Values.persistence | nindent 8 }}
    {{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
    - metadata:
        name: backups
      spec:
        {{- include "kvorum.claim" .Values.backup | nindent 8 }}
    {{- end }}
