#!/usr/bin/env bash
# Runs on machine 1, and makes it the only node of the cluster that control-plane.sh has started.
# /mnt has kubelet, kube-proxy, kubeconfig, ca.crt and the images.

set -euo pipefail
mkdir -p /etc/{containerd,cni/net.d} /volumes/{1..8}/lost+found
modprobe br_netfilter
sysctl --quiet net.ipv4.ip_forward=1

cat > /etc/containerd/config.toml << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example/pause:local"
cni.bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = true
END
cat > /etc/cni/net.d/pods.conflist << END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
END
cat > /etc/kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
clusterDomain: cluster.local
clusterDNS: [10.77.0.254]
resolvConf: ""
runtimeRequestTimeout: 10m
authentication: { x509: { clientCAFile: /mnt/ca.crt } }
END

# Emulation is cheapest on one CPU, with few garbage collections and little housekeeping.
printf '[Manager]\nCPUAffinity=0\nDefaultEnvironment=GOGC=400\n' > /etc/systemd/system.conf
systemctl daemon-reexec
systemctl start containerd
for file in /mnt/images/*; do ctr --namespace k8s.io images import "$file"; done
systemd-run --unit kubelet /mnt/kubelet --kubeconfig /mnt/kubeconfig --config /etc/kubelet.yaml --node-ip 10.77.0.1 \
  --housekeeping-interval 55s
systemd-run --unit kube-proxy /mnt/kube-proxy --kubeconfig /mnt/kubeconfig --cluster-cidr 10.244.0.0/24 \
  --conntrack-max-per-core 0
