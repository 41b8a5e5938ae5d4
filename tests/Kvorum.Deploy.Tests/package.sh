#!/usr/bin/env bash
# Runs commands in a copy of this machine's files, in which nothing that is written stays. There, 1.deb and 2.deb are
# two versions of a package with the scripts of deploy/debian, and 'systemd N' sets the version that systemctl reports.
# Usage: package.sh COMMANDS

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

root=/run/package/root
mkdir -p $root /run/package/{upper,work}
mount -t overlay overlay -o lowerdir=/,upperdir=/run/package/upper,workdir=/run/package/work $root
mount --bind /dev $root/dev
mount -t tmpfs none $root/run

tree=/run/package/tree
install -D -m 755 -t $tree/DEBIAN deploy/debian/{postinst,prerm,postrm}
install -D -m 640 -t $tree/etc/kvorum deploy/debian/kvorum.json
echo /etc/kvorum/kvorum.json > $tree/DEBIAN/conffiles
for version in 1 2; do
  sed "/^Depends/d; s/@VERSION@/$version/; s/@ARCHITECTURE@/all/; s/@SIZE@/1/" deploy/debian/control \
    > $tree/DEBIAN/control
  dpkg-deb --build $tree $root/$version.deb > /dev/null
done

systemd() { printf '#!/bin/sh\necho "systemd %s (%s.1-1)"\n' "$1" "$1" | install /dev/fd/0 /usr/bin/systemctl; }
export -f systemd
mount --bind /proc $root/proc
chroot $root bash -ec "{ $1; } > /dev/null; cat /etc/systemd/system/kvorum.service.d/* 2> /dev/null || true"
