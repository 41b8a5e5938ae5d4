#!/usr/bin/env bash
# Starts deploy/systemd/kvorum.service under a systemd of its own: this machine's files seen from a container, in which
# nothing that is written stays. Prints what the service answers, and how it is after a start and after a stop.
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
  useradd --root $root --system kvorum
  install -m 755 "$program" $root/usr/local/bin/kvorum
  install -D -m 644 /dev/stdin $root/etc/kvorum/kvorum.json <<< '{"name": "n1", "wal-segment-bytes": "4MiB"}'
  install -m 644 deploy/systemd/kvorum.service $root/etc/systemd/system/
fi

container=$(podman run --detach --systemd=always --privileged --network none --rootfs $root \
  /lib/systemd/systemd --unit=kvorum.service)
inside() { podman exec "$container" "$@"; }
for ((tries = 0; tries < 300; tries++)); do
  if inside kvorum health --timeout 5s > /dev/null 2>&1; then break; fi
  sleep 0.2
done
inside kvorum health || true
inside systemctl is-active kvorum || inside journalctl --unit kvorum --no-pager
inside systemctl stop kvorum
inside systemctl show kvorum --property Result --value
