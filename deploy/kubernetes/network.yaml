# Generated from deploy/helm/kvorum by ChartTests.
# Without peer TLS, whoever reaches the peer port can act as a member.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvorum
  labels: { app.kubernetes.io/name: kvorum }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: kvorum }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: kvorum }
      ports: [{ port: peer }, { port: client }]
    - from:
        - podSelector: {}
        - podSelector:
            matchLabels: { app.kubernetes.io/name: kvorum-scale }
      ports: [{ port: client }, { port: metrics }]
