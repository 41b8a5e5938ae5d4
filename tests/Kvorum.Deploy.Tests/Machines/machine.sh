#!/usr/bin/env bash
# Operates emulated machines on a bridge in a test's sandbox. Machine N has the address 10.77.0.N, and the sandbox .254.
# Usage: machine.sh network | share | boot N MIB CPUS MODEL | cut N | run N LINE | forward N PORT...
# GUEST is the folder of guest.sh. SITE takes the disks and consoles, and every machine has SITE/files as /mnt.

set -euo pipefail
cd "${SITE:?}"
number=${2:-}
name=m$number

# A shared connection spares the machine a key exchange for each command.
connect() {
  ssh -F none -i "$GUEST/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null \
    -o LogLevel=ERROR -o ConnectTimeout=60 -o ControlMaster=auto -o ControlPath="$name.ssh" -o ControlPersist=yes \
    "root@10.77.0.$number" "$@"
}

do_network() {
  ip link add site address 52:54:00:77:00:fe type bridge
  ip address add 10.77.0.254/24 dev site
  ip link set site up
}

do_share() { mkfs.ext4 -q -O ^has_journal -d files files.img 4G; }

# A machine keeps its disk through a power cut. Without random addresses, QEMU can reuse translated code.
# One thread runs all CPUs. With a thread each, a kernel can panic while it patches itself, probably on stale code.
# The masked service only loads profiles of programs that do not run here; Docker and containerd load their own.
do_boot() {
  if [[ ! -f $name.qcow2 ]]; then
    qemu-img create -q -f qcow2 -F raw -b "$GUEST/base.img" "$name.qcow2"
    ip tuntap add "$name" mode tap
    ip link set "$name" master site up
  fi
  qemu-system-x86_64 -accel tcg,thread=single -cpu "$3" -m "$1" -smp "$2" -nodefaults -display none \
    -serial "file:$name.console" -device virtio-rng-pci \
    -drive "file=$name.qcow2,if=virtio" -drive file=files.img,if=virtio,format=raw,readonly=on \
    -netdev "tap,id=net,ifname=$name,script=no,downscript=no" \
    -device "virtio-net-pci,netdev=net,mac=52:54:00:77:00:0$number" -kernel "$GUEST/vmlinuz" -initrd "$GUEST/initrd" \
    -append "root=/dev/vda rw console=ttyS0 quiet no_timer_check mitigations=off norandmaps net.ifnames=0 \
      systemd.mask=apparmor.service systemd.condition_needs_update=0 \
      systemd.default_device_timeout_sec=900 systemd.hostname=$name \
      ip=10.77.0.$number::10.77.0.254:255.255.255.0:$name:eth0:off" &>> "$name.log" &
  echo $! > "$name.pid"
}

do_cut() {
  local pid
  pid=$(< "$name.pid")
  kill -KILL "$pid"
  while [[ -e /proc/$pid ]]; do sleep 0.1; done
  if [[ -S $name.ssh ]]; then connect -q -O exit; fi
}

do_run() { connect "set -eo pipefail; $1"; }

# The sandbox then reaches ports that are published only on the machine's loopback address, until its next boot.
do_forward() {
  local port
  for port in "$@"; do connect -O forward -L "127.0.0.1:$port:127.0.0.1:$port"; done
}

"do_$1" "${@:3}"
