#!/usr/bin/env bash
# Makes a Debian 13 machine with systemd, Docker Engine and containerd, from the mirror that this machine uses.
# Usage: guest.sh FOLDER    leaves there: base.img, vmlinuz, initrd, busybox, and root's SSH key

set -euo pipefail
cd "$1"

# shellcheck disable=SC2016 # apt expands it.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
packages=(
  linux-image-cloud-amd64 systemd-sysv udev dbus openssh-server sudo procps iproute2 curl openssl ca-certificates
  docker.io docker-cli docker-compose docker-buildx apparmor iptables nftables
  containerd containernetworking-plugins conntrack busybox-static
)
# Its mounts end with it, also when it is killed.
unshare --mount mmdebstrap --variant=apt --aptopt='Acquire::Retries "5"' --include="${packages[*]}" \
  trixie root "deb $mirror trixie main"

ssh-keygen -q -t ed25519 -N '' -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
printf '%s\n' '/dev/vda / ext4 defaults 0 1' '/dev/vdb /mnt ext4 ro 0 0' > root/etc/fstab
truncate --size 0 root/etc/{machine-id,apt/sources.list}
echo 'nameserver 10.77.0.254' > root/etc/resolv.conf # The sandbox. Without one, Docker asks public servers.
rm -f root/etc/hostname
chroot root systemctl --quiet disable docker docker.socket containerd apt-daily.timer apt-daily-upgrade.timer

# Emulation makes every wakeup expensive, and five nodes with a tick of 10 ms would take most of the CPU.
# Containers inherit this timer slack. A node's heartbeats and elections can then take over twice as long.
mkdir root/etc/systemd/system/containerd.service.d
printf '[Service]\nTimerSlackNSec=50ms\n' > root/etc/systemd/system/containerd.service.d/slack.conf

cp root/boot/vmlinuz-* vmlinuz
cp root/boot/initrd.img-* initrd
cp root/usr/bin/busybox .
mkfs.ext4 -q -d root base.img 12G
rm -rf --one-file-system root
