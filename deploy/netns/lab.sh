# What the scripts beside this one share: names, addresses, and how a node is started. Sourced, not run.
#
# Each node lives in a network namespace of its own, kvorum-node1 to kvorum-node5. A cable leads from each to a switch,
# which is a bridge in one more namespace, kvorum-switch; its ports have the names of the nodes. One more cable leads to
# this machine, so that nothing of its own network is changed: neither its bridges nor its filters see the nodes' packets.

set -euo pipefail

nodes_max=9
first_port=${KVORUM_FIRST_PORT:-8080}
subnet=${KVORUM_SUBNET:-10.203.0}
# Without a slash at its end, which would hide a symbolic link.
directory=$(realpath --no-symlinks --canonicalize-missing "${KVORUM_LAB_DIR:-/var/lib/kvorum-netns}")
switch=kvorum-switch
cable=kvorum0

fail() {
  echo "$(basename "$0"): $*" >&2
  exit 1
}

require_tools() {
  ((EUID == 0)) || fail "network namespaces need root: run it with sudo."
  local tool
  for tool in "$@"; do
    command -v "$tool" > /dev/null || fail "'$tool' is missing; it comes with the package $(package_of "$tool")."
  done
  if [[ -e $directory || -L $directory ]]; then require_own_directory; fi
}

# Root runs the program that a file in it names, and writes logs there.
require_own_directory() {
  [[ $(find "$directory" -maxdepth 0 -type d -uid 0 ! -perm /022 2> /dev/null) ]] ||
    fail "expected '$directory' to be a directory that only root can write to. Remove it, or set KVORUM_LAB_DIR."
}

package_of() {
  case $1 in
    ip) echo iproute2 ;;
    nft) echo nftables ;;
    *) echo "$1" ;;
  esac
}

# The nodes of the running lab, one a line, in their order.
nodes() {
  local path
  for path in /run/netns/kvorum-node[1-9]; do
    if [[ -e $path ]]; then echo "${path##*/kvorum-}"; fi
  done
}

require_lab() {
  [[ -e /run/netns/$switch ]] || fail "no lab runs here; start it with $(dirname "$0")/up.sh"
  require_own_directory
}

require_node() {
  local known
  known=$(nodes | xargs)
  [[ " $known " == *" $1 "* ]] || fail "there is no node '$1'; there are $known."
}

address_of() { echo "$subnet.1${1#node}"; }
port_of() { echo $((first_port + ${1#node} - 1)); }
url_of() { echo "http://$(address_of "$1"):$(port_of "$1")"; }

# What runs in a node's namespace is the node.
pid_of() { ip netns pids "kvorum-$1" | head -n 1; }

# A node ends with the namespace's last process, not with this script. Other variables are its settings.
start_node() {
  local name=$1 members=() node
  for node in $(nodes); do members+=("$node=http://$(address_of "$node"):2380"); done
  env -u KVORUM_PROGRAM -u KVORUM_NODES -u KVORUM_FIRST_PORT -u KVORUM_SUBNET -u KVORUM_LAB_DIR \
    ip netns exec "kvorum-$name" setsid --fork "$(< "$directory/program")" serve \
    --name "$name" --data-dir "$directory/$name" \
    --listen-client-urls "$(url_of "$name")" --listen-peer-urls "http://$(address_of "$name"):2380" \
    --initial-cluster "$(IFS=,; echo "${members[*]}")" --initial-cluster-token kvorum-netns \
    --allow-insecure --lab --lab-remote < /dev/null >> "$directory/$name.log" 2>&1
}

# Waits until a node takes connections, or says why it has ended.
await_node() {
  local name=$1 tries
  for ((tries = 0; tries < 600; tries++)); do
    if (exec 3<> "/dev/tcp/$(address_of "$name")/$(port_of "$name")") 2> /dev/null; then return 0; fi
    [[ -n $(pid_of "$name") ]] || fail "$name has ended; the last lines of its log: $(tail -n 5 "$directory/$name.log")"
    sleep 0.1
  done
  fail "$name takes no connections after a minute; its log is $directory/$name.log"
}

# Signals a node and waits until it is gone.
end_node() {
  local signal=$1 name=$2 pid tries
  pid=$(pid_of "$name")
  if [[ -z $pid ]]; then return 0; fi
  kill "-$signal" "$pid" 2> /dev/null || true
  for ((tries = 0; tries < 200; tries++)); do
    if [[ $(pid_of "$name") != "$pid" ]]; then return 0; fi
    sleep 0.1
  done
  fail "$name (pid $pid) still runs 20 s after SIG$signal."
}
