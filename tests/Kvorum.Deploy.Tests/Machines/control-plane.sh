#!/usr/bin/env bash
# Starts Kubernetes' control plane and CoreDNS in a site's sandbox, with three Kvorum nodes as the store, for machine 1.
# Leaves ca.crt and KUBECONFIG in the current directory, and the logs in SITE. All components share one identity.

set -euo pipefail
address=10.77.0.254
ca=$PWD/ca.crt certificate=$SITE/admin.crt key=$SITE/admin.key

# start NAME COMMAND...
start() { "${@:2}" &> "$SITE/$1.log" & }

new_certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }

new_certificate -subj /CN=ca -keyout "$SITE/ca.key" -out "$ca"
new_certificate -subj /O=system:masters/CN=admin -keyout "$key" -out "$certificate" -CA "$ca" -CAkey "$SITE/ca.key" \
  -addext basicConstraints=CA:false -addext extendedKeyUsage=serverAuth,clientAuth \
  -addext "subjectAltName=IP:$address,IP:10.96.0.1,IP:127.0.0.1,DNS:kubernetes.default.svc"
install -m 600 /dev/stdin "$KUBECONFIG" << END
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: admin } }]
clusters:
  - name: test
    cluster: { server: "https://$address:6443", certificate-authority-data: $(base64 -w 0 "$ca") }
users:
  - name: admin
    user: { client-certificate-data: $(base64 -w 0 "$certificate"), client-key-data: $(base64 -w 0 "$key") }
END

# Services and pods are behind the machine.
ip route add 10.96.0.0/16 via 10.77.0.1
ip route add 10.244.0.0/24 via 10.77.0.1

for n in 1 2 3; do
  start "store$n" kvorum serve --name "s$n" --data-dir "$SITE/store$n" \
    --listen-client-urls "https://127.0.0.1:${n}2379" --listen-peer-urls "http://127.0.0.1:${n}2380" \
    --initial-cluster s1=http://127.0.0.1:12380,s2=http://127.0.0.1:22380,s3=http://127.0.0.1:32380 \
    --cert-file "$certificate" --key-file "$key" --trusted-ca-file "$ca" --client-cert-auth
done
store=https://127.0.0.1:12379,https://127.0.0.1:22379,https://127.0.0.1:32379
kvorum health --timeout 5m --endpoints $store --cacert "$ca" --cert "$certificate" --key "$key"

start api kube-apiserver --etcd-servers=$store \
  --etcd-cafile="$ca" --etcd-certfile="$certificate" --etcd-keyfile="$key" \
  --bind-address=$address --advertise-address=$address --service-cluster-ip-range=10.96.0.0/16 \
  --tls-cert-file="$certificate" --tls-private-key-file="$key" --client-ca-file="$ca" --authorization-mode=RBAC \
  --kubelet-client-certificate="$certificate" --kubelet-client-key="$key" --kubelet-preferred-address-types=InternalIP \
  --service-account-issuer=https://kubernetes.default.svc --service-account-key-file="$certificate" \
  --service-account-signing-key-file="$key"
until kubectl get --raw /readyz &> /dev/null; do
  kill -0 $! || { tail "$SITE/api.log" && exit 1; }
  sleep 1
done

common=(--kubeconfig="$KUBECONFIG" --secure-port=0 --leader-elect=false)
start controllers kube-controller-manager "${common[@]}" --root-ca-file="$ca" --service-account-private-key-file="$key"
start scheduler kube-scheduler "${common[@]}"

# The times are kubeadm's. The second server stands in for an upstream one.
cat > "$SITE/Corefile" << END
cluster.local {
  bind $address
  kubernetes {
    kubeconfig $KUBECONFIG test
    ttl 30
  }
  cache 30
}
. {
  bind $address
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
start dns coredns -conf "$SITE/Corefile"

{
  cat << END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
  for n in {1..8}; do
    cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$n }
spec:
  capacity: { storage: 10Gi }
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: { path: /volumes/$n }
  nodeAffinity:
    required:
      nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [m1] }] }]
END
  done
} | kubectl create --filename -
