#!/usr/bin/env bash
# Makes a stand-in for Kubernetes' pause image, from the guest's BusyBox. Usage: pause.sh ARCHIVE

set -euo pipefail
archive=$(realpath "$1")
mkdir "$SITE/pause"
cd "$SITE/pause"

tar --create --file layer.tar --directory "$GUEST" --transform s/busybox/sleep/ busybox
cat > config.json << END
{"architecture": "amd64", "os": "linux", "config": {"User": "65535", "Entrypoint": ["/sleep", "inf"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum < layer.tar | cut -d ' ' -f 1)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["registry.example/pause:local"], "Layers": ["layer.tar"]}]' \
  > manifest.json
tar --create --file "$archive" ./*
