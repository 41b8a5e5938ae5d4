# Generated from deploy/helm/kvorum by ChartTests.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
  labels: { app.kubernetes.io/name: kvorum }
  annotations: { kvorum/revision: "1-e5fc2433a2" }
spec:
  replicas: 3 # Must match the ConfigMap kvorum-members.
  serviceName: kvorum-nodes
  podManagementPolicy: Parallel # The first leader is elected when all have connected.
  minReadySeconds: 5 # A member that lost its data is ready shortly before it votes again.
  # Above every ordinal, because Kubernetes would stop a member while another is down. kvorum-rollout does it.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 9 } }
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvorum
    spec:
      # On SIGTERM a leader transfers leadership, which may take 15 s after the 5 s of preStop.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false # They would set KVORUM_ variables that are not settings.
      securityContext:
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1654
        runAsNonRoot: true
        runAsUser: 1654
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: "kubernetes.io/hostname"
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: kvorum }
      containers:
        - name: kvorum
          image: "kvorum:latest"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args: [serve]
          workingDir: /tmp # For the files of commands under 'kubectl exec'.
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 } # Probes and metrics need no certificate here.
          envFrom:
            - configMapRef: { name: kvorum-members }
          env:
            - name: KVORUM_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - { name: KVORUM_USER, value: root }
            - { name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/auth/password }
            - name: KVORUM_ENDPOINTS
              value: http://127.0.0.1:2379
            - name: KVORUM_ADVERTISE_CLIENT_URLS
              value: "http://$(KVORUM_NAME).kvorum-nodes.$(POD_NAMESPACE).svc:2379"
            - name: KVORUM_ALLOW_INSECURE
              value: "true"
            - name: KVORUM_AUTO_JOIN
              value: "true"
            - name: KVORUM_CLUSTER_SCOPE
              value: "$(POD_NAMESPACE)"
            - name: KVORUM_INITIAL_ADVERTISE_PEER_URLS
              value: "https://$(KVORUM_NAME).kvorum-nodes:2380"
            - name: KVORUM_LISTEN_CLIENT_URLS
              value: "http://0.0.0.0:2379"
            - name: KVORUM_LISTEN_METRICS_URLS
              value: "http://0.0.0.0:2381"
            - name: KVORUM_LISTEN_PEER_URLS
              value: "https://0.0.0.0:2380"
            - name: KVORUM_PEER_CERT_FILE
              value: "/etc/kvorum/peer/tls.crt"
            - name: KVORUM_PEER_CLIENT_CERT_AUTH
              value: "true"
            - name: KVORUM_PEER_KEY_FILE
              value: "/etc/kvorum/peer/tls.key"
            - name: KVORUM_PEER_TRUSTED_CA_FILE
              value: "/etc/kvorum/peer/ca.crt"
            - name: KVORUM_ROOT_PASSWORD_FILE
              value: "/etc/kvorum/auth/password"
          # Replaying a large log may take ten minutes.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 1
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
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: kvorum-tmp, mountPath: /tmp }
            - { name: auth, mountPath: /etc/kvorum/auth, readOnly: true }
            - { name: peer-tls, mountPath: /etc/kvorum/peer, readOnly: true }
      volumes:
        - { name: kvorum-tmp, emptyDir: {} }
        - name: auth
          secret: { secretName: "kvorum-root", items: [{ key: "password", path: password }], defaultMode: 288 }
        - name: peer-tls
          secret: { secretName: "kvorum-peers", defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
