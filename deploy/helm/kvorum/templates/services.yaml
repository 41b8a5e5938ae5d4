{{- $name := include "kvorum.name" . -}}
# For clients: any member that is ready. Each serves every request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "kvorum.labels" . }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ include "kvorum.labels" . }}
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Gives each member a stable name, such as {{ $name }}-0.{{ $name }}-nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ include "kvorum.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Members become ready by finding each other.
  selector: {{ include "kvorum.labels" . }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
