# Drains evict one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kvorum.name" . }}
  labels: {{ include "kvorum.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "kvorum.labels" . }}
