# shellcheck shell=bash
# Installs the programs that tests use, and extends PATH. Usage: source eng/tools.sh FOLDER [--long]
tools=$1

# Whether all these programs are there.
has() {
  local tool
  for tool in "$@"; do command -v "$tool" > /dev/null || return 1; done
}

# Node.js as web/package.json asks for it.
has_node() {
  has npm && node -e 'const [a, b] = process.versions.node.split(".").map(Number); process.exit(a > 20 || (a === 20 && b >= 19) ? 0 : 1)' \
    2> /dev/null
}

# strace injects disk faults into real processes, curl is the client a user has, zsh and fish complete commands, etcdctl
# and python3-etcd3 are those of etcd's users, podman and nftables run clusters and part
# them. Tests that need a tool skip with a reason where it is missing, so a machine without apt still gets its result.
install_tools() {
  local missing=() tool
  for tool in strace curl zsh fish chromium; do
    command -v "$tool" > /dev/null || missing+=("$tool")
  done
  has git || missing+=(git)
  { has gcc objdump && [[ -f /usr/include/stdlib.h ]]; } || missing+=(gcc libc6-dev binutils) # For the native program.
  command -v etcdctl > /dev/null || missing+=(etcd-client)
  command -v redis-cli > /dev/null || missing+=(redis-tools) # The libraries of redis-server come with it, too.
  command -v ip > /dev/null || missing+=(iproute2)
  if ((EUID != 0)); then
    : # Only root may run containers.
  elif ! has nft podman runc podman-compose || [[ ! -x /usr/lib/podman/netavark ]]; then
    missing+=(nftables podman runc podman-compose netavark aardvark-dns iptables)
  fi
  /usr/bin/python3 -c 'import etcd3' 2> /dev/null || missing+=(python3-etcd3)
  has_node || has micromamba || missing+=(nodejs npm)
  if ((${#missing[@]} == 0)); then return 0; fi
  local as_root=()
  if ((EUID != 0)); then as_root=(sudo -n); fi
  as_root+=(timeout -k 10 600 env DEBIAN_FRONTEND=noninteractive)
  if ! { "${as_root[@]}" apt-get update -q \
    && "${as_root[@]}" apt-get install -q -y --no-install-recommends "${missing[@]}"; } \
    < /dev/null > "$tools/apt.log" 2>&1; then
    tail -n 5 "$tools/apt.log" || true
    echo "Could not install ${missing[*]}: the tests that need them will be skipped."
  fi
}

# etcd itself answers beside Kvorum in one of the tests, and Redis servers keep mirrors. Their packages would start
# services that take ports 2379 and 6379 and stay, so their programs alone are unpacked, for this run.
unpack() {
  local package=$1 program=$2
  shift 2
  if command -v "$program" > /dev/null; then return 0; fi
  local folder="$tools/$package"
  mkdir -p "$folder"
  if ! (cd "$folder" && apt-get download -q "$package" "$@" && for file in *.deb; do dpkg-deb -x "$file" .; done) \
    < /dev/null > "$tools/$package.log" 2>&1; then
    tail -n 5 "$tools/$package.log" || true
    echo "Could not unpack $package: the tests that need it will be skipped."
  fi
  export PATH="$PATH:$folder/usr/bin"
}

# Debian's Node.js may be too old for the dashboard's tools; conda-forge has newer ones.
fetch_node() {
  if has_node || ! has micromamba; then return 0; fi
  local folder="$tools/node"
  if timeout -k 10 300 micromamba create -y -p "$folder" -c conda-forge nodejs=22 < /dev/null > "$tools/node.log" 2>&1; then
    export PATH="$folder/bin:$PATH"
  else
    tail -n 5 "$tools/node.log" || true
  fi
}

# Only a long campaign runs Kubernetes' API server, which Debian does not package.
fetch_kubernetes() {
  if has kube-apiserver kubectl || ! has micromamba; then return 0; fi
  local folder="$tools/kubernetes"
  if timeout -k 10 600 micromamba create -y -p "$folder" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 \
    < /dev/null > "$tools/kubernetes.log" 2>&1; then
    export PATH="$PATH:$folder/bin"
  else
    tail -n 5 "$tools/kubernetes.log" || true
  fi
}

install_tools
fetch_node
if [[ " $* " == *" --long "* ]]; then fetch_kubernetes; fi
# Before Debian 13, promtool is part of the package prometheus.
unpack "$(apt-cache show promtool > /dev/null 2>&1 && echo promtool || echo prometheus)" promtool
unpack etcd-server etcd
unpack redis-server redis-server redis-tools
