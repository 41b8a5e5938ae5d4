# Generated from deploy/helm/kvorum by ChartTests.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvorum-rollout
  labels: { app.kubernetes.io/name: kvorum }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvorum-rollout
  labels: { app.kubernetes.io/name: kvorum }
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get, patch], resourceNames: [kvorum] }
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames: [kvorum-0, kvorum-1, kvorum-2, kvorum-3, kvorum-4, kvorum-5, kvorum-6, kvorum-7, kvorum-8]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames: [kvorum-0, kvorum-1, kvorum-2, kvorum-3, kvorum-4, kvorum-5, kvorum-6, kvorum-7, kvorum-8]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvorum-rollout
  labels: { app.kubernetes.io/name: kvorum }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: kvorum-rollout }
subjects: [{ kind: ServiceAccount, name: kvorum-rollout }]
---
# Replaces outdated members: first those that are down, then the others one at a time while all are ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvorum-rollout
  labels: { app.kubernetes.io/name: kvorum }
spec:
  progressDeadlineSeconds: 86400 # A rollout waits for as long as a member is down.
  revisionHistoryLimit: 0
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum-rollout }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvorum-rollout
    spec:
      serviceAccountName: kvorum-rollout
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 1
      enableServiceLinks: false # They would set KVORUM_ variables that are not settings.
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: release # The pod is ready when this release is rolled out, which 'helm --wait' therefore awaits.
          image: "kvorum:latest"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args: [rollout, kvorum, --until=1-e5fc2433a2]
          resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { cpu: 100m, memory: 128Mi } }
      containers:
        - name: rollout
          image: "kvorum:latest"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args: [rollout, kvorum]
          resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { cpu: 100m, memory: 128Mi } }
