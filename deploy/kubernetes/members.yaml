# Generated from deploy/helm/kvorum by ChartTests.
# One entry for each replica. A node joins the cluster that runs at these URLs, or forms one with all of them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvorum-members
  labels: { app.kubernetes.io/name: kvorum }
  annotations:
    kvorum/chart: "kvorum"
    kvorum/restore: "none"
    kvorum/auth: "kvorum-root"
    kvorum/tls.peer: "kvorum-peers"
data:
  KVORUM_INITIAL_CLUSTER: >-
    kvorum-0=https://kvorum-0.kvorum-nodes:2380,kvorum-1=https://kvorum-1.kvorum-nodes:2380,kvorum-2=https://kvorum-2.kvorum-nodes:2380
