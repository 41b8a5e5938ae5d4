#!/usr/bin/env bash
# Starts five nodes on this machine, each with a network of its own, between which packets can be dropped.
# Usage: up.sh [PROGRAM]    the program 'kvorum'; else $KVORUM_PROGRAM, out/kvorum of this repository, or that on the PATH
# docs/guide/containers.md tells how to use it.

source "$(dirname "${BASH_SOURCE[0]}")/lab.sh"

count=${KVORUM_NODES:-5}
(($# <= 1)) || fail "expected one program at most, found $# arguments."
[[ $count =~ ^[1-$nodes_max]$ ]] || fail "KVORUM_NODES: expected 1 to $nodes_max, found '$count'."
require_tools ip nft setsid
[[ ! -e /run/netns/$switch ]] || fail "a lab runs already; end it with $(dirname "$0")/down.sh"

find_program() {
  local built named=${1:-${KVORUM_PROGRAM:-}}
  built=$(dirname "${BASH_SOURCE[0]}")/../../out/kvorum
  if [[ -n $named ]]; then
    [[ -x $named ]] || fail "'$named' is no program."
    realpath "$named"
  elif [[ -x $built ]]; then
    realpath "$built"
  else
    command -v kvorum || fail "no program 'kvorum' found. Make one in the repository:" \
      "dotnet publish src/Kvorum.Cli -c Release -o out"
  fi
}

# One end in a namespace as its eth0, the other end in a port of the switch.
plug_in() {
  local name=$1
  ip netns add "kvorum-$name"
  ip link add "$name" netns "$switch" type veth peer name eth0 netns "kvorum-$name"
  ip -n "$switch" link set "$name" master switch up
  ip -n "kvorum-$name" link set lo up
  ip -n "kvorum-$name" address add "$(address_of "$name")/24" dev eth0
  ip -n "kvorum-$name" link set eth0 up
}

# localhost:8080 to localhost:8084 are the nodes' client ports, as with containers.
publish_ports() {
  local name rules=""
  for name in $(nodes); do
    rules+="ip daddr 127.0.0.1 tcp dport $(port_of "$name") dnat to $(address_of "$name")"$'\n'
  done
  echo 1 > "/proc/sys/net/ipv4/conf/$cable/route_localnet"
  nft -f - << RULES
table ip kvorum {
  chain output {
    type nat hook output priority -100;
    $rules
  }
  chain postrouting {
    type nat hook postrouting priority 100;
    oifname "$cable" ip saddr 127.0.0.0/8 masquerade
  }
}
RULES
}

program=$(find_program "$@")
# What is half there after a failure would be in the way of the next try.
trap '(($? == 0)) || "$(dirname "${BASH_SOURCE[0]}")/down.sh" > /dev/null' EXIT

(umask 077 && mkdir -p "$directory")
require_own_directory
echo "$program" > "$directory/program"
ip netns add "$switch"
ip -n "$switch" link add switch type bridge
ip -n "$switch" link set switch up
ip link add "$cable" type veth peer name host netns "$switch"
ip -n "$switch" link set host master switch up
ip address add "$subnet.1/24" dev "$cable"
ip link set "$cable" up
for ((i = 1; i <= count; i++)); do plug_in "node$i"; done
publish_ports
for name in $(nodes); do start_node "$name"; done

for name in $(nodes); do
  await_node "$name"
  echo "$name  http://localhost:$(port_of "$name")  pid $(pid_of "$name")  log $directory/$name.log"
done
