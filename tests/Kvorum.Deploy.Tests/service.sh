#!/usr/bin/env bash
# Starts deploy/systemd/kvorum.service under a systemd of its own: this machine's files seen from a container, in which
# nothing that is written stays. There it runs checklist.sh.
# Usage: service.sh PROGRAM|PACKAGE.deb

set -euo pipefail
program=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

root=/run/service/root
mkdir -p /run/service
mount -t tmpfs none /run/service
mkdir -p $root /run/service/{upper,work}
mount -t overlay overlay -o lowerdir=/,upperdir=/run/service/upper,workdir=/run/service/work $root
for folder in tmp run var/log; do mount -t tmpfs none $root/$folder; done

if [[ $program == *.deb ]]; then
  cp "$program" $root/kvorum.deb
  chroot $root dpkg --install /kvorum.deb > /dev/null
else # As docs/guide/server.md says.
  useradd --root $root --system --user-group kvorum
  install -m 755 "$program" $root/usr/local/bin/kvorum
  install -D -m 640 -g "$(chroot $root id -g kvorum)" deploy/debian/kvorum.json $root/etc/kvorum/kvorum.json
  install -D -m 644 deploy/prometheus/alerts.yml $root/usr/share/kvorum/alerts.yml
  install -m 644 deploy/systemd/kvorum.service $root/etc/systemd/system/
fi

cp docs/guide/deploy.md tests/Kvorum.Deploy.Tests/checklist.sh $root/root
container=$(podman run --detach --systemd=always --privileged --network none --rootfs $root \
  /lib/systemd/systemd --unit=basic.target)
trap 'podman rm --force --time 0 "$container" > /dev/null' EXIT
podman exec --workdir /root "$container" bash checklist.sh
