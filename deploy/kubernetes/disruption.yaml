# Generated from deploy/helm/kvorum by ChartTests.
# Drains evict one member at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
  labels: { app.kubernetes.io/name: kvorum }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
