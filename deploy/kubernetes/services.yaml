# Generated from deploy/helm/kvorum by ChartTests.
# For clients: any member that is ready. Each serves every request.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
  labels: { app.kubernetes.io/name: kvorum }
spec:
  type: ClusterIP
  selector: { app.kubernetes.io/name: kvorum }
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Gives each member a stable name, such as kvorum-0.kvorum-nodes.
apiVersion: v1
kind: Service
metadata:
  name: kvorum-nodes
  labels: { app.kubernetes.io/name: kvorum }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Members become ready by finding each other.
  selector: { app.kubernetes.io/name: kvorum }
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
