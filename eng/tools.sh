# shellcheck shell=bash
# Installs the programs that tests use, and extends PATH. Usage, under `set -e`: source eng/tools.sh FOLDER [--long]
tools=$1

# Whether all these programs are there.
has() {
  local tool
  for tool in "$@"; do command -v "$tool" > /dev/null || return 1; done
}

# Node.js as web/package.json asks for it.
has_node() {
  has npm && node -e 'process.exit(+(parseInt(process.versions.node) < 26))' 2> /dev/null
}

# Runs a command that uses the network, up to three times. Without the tool, the whole run fails.
fetch() {
  local what=$1
  shift
  for _ in 1 2 3; do
    if "$@" < /dev/null > "$tools/fetch.log" 2>&1; then return 0; fi
  done
  tail -n 20 "$tools/fetch.log"
  echo "Could not install $what."
  return 1
}

apt_install() {
  local as_root=()
  if ((EUID != 0)); then as_root=(sudo -n); fi
  as_root+=(timeout -k 10 600 env DEBIAN_FRONTEND=noninteractive)
  # An unrelated source may be unreachable; the installation fails if it needs that source.
  "${as_root[@]}" apt-get update -q || true
  "${as_root[@]}" apt-get install -q -y --no-install-recommends "$@"
}

# strace injects disk faults into real processes, zsh and fish complete commands, etcdctl and python3-etcd3 are etcd's
# clients, gcc links the native program, podman and nftables run and partition clusters, and Wine runs the Windows build.
# The power-cut tests format images with e2fsprogs and xfsprogs. QEMU runs the machines that mmdebstrap makes.
install_packages() {
  # The program must prefer its own RocksDB to the system's. The libraries of redis-server come with redis-tools.
  local packages=(debian-archive-keyring libc6-dev '?name(^librocksdb[0-9])' netavark aardvark-dns python3-etcd3 wine64) pair
  for pair in strace curl zsh fish chromium git gcc openssl podman runc iptables objdump:binutils \
    patchelf pyflakes3 etcdctl:etcd-client redis-cli:redis-tools ip:iproute2 nft:nftables systemd-analyze:systemd \
    mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs zip unzip jq wine \
    qemu-system-x86_64:qemu-system-x86 qemu-img:qemu-utils mmdebstrap ssh:openssh-client; do
    has "${pair%:*}" || packages+=("${pair#*:}")
  done
  fetch "${packages[*]}" apt_install "${packages[@]}"
}

# Unpacks packages into a folder. Installing these would start services that keep ports 2379 and 6379.
unpack() (
  mkdir -p "$tools/$1" && cd "$tools/$1" && shift && timeout -k 10 300 apt-get download -q "$@" || exit
  for file in *.deb; do dpkg-deb -x "$file" . || exit; done
)

# unpack_program PROGRAM PACKAGE...
unpack_program() {
  if has "$1"; then return 0; fi
  fetch "$1" unpack "$@"
  export PATH="$PATH:$tools/$1/usr/bin"
}

# Debian 13 has etcd 3.5. A private apt configuration reads that suite from the system's mirror.
unpack_etcd35() {
  local apt="$tools/apt" mirror
  # shellcheck disable=SC2016 # apt expands it.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  mkdir -p "$apt/lists/partial" && touch "$apt/status"
  echo "deb $mirror trixie main" > "$apt/sources.list"
  cat > "$apt/apt.conf" << END
Dir::Etc::sourcelist "$apt/sources.list"; Dir::Etc::sourceparts "-"; Dir::Cache "$apt";
Dir::State::lists "$apt/lists"; Dir::State::status "$apt/status";
END
  timeout -k 10 300 apt-get -c "$apt/apt.conf" update -q && unpack etcd35 -c "$apt/apt.conf" etcd-server etcd-client
}

# etcd's Go client with what it imports, and Go, from the same suite. eng/go.sh runs it.
unpack_go() {
  unpack go -c "$tools/apt/apt.conf" golang-1.24-{go,src} golang-etcd-server-dev golang-golang-x-{net,sys,text}-dev \
    golang-google-{genproto,grpc,protobuf}-dev golang-github-{gogo-protobuf,golang-protobuf-1-5}-dev \
    golang-github-coreos-go-{semver,systemd}-dev golang-go.uber-{atomic,multierr,zap}-dev
}

# Wine 10 from the same suite, with the C library that it needs. eng/wine.sh mounts it over the system's Wine.
unpack_wine() {
  local libraries=$tools/wine/usr/lib/x86_64-linux-gnu zlib=wine/x86_64-windows/zlib1.dll
  unpack wine -c "$tools/apt/apt.conf" wine64 libwine libc6 &&
    cp "/usr/lib/x86_64-linux-gnu/$zlib" "$libraries/$zlib" && # The package's installation would make this file.
    patchelf --set-interpreter "$libraries/ld-linux-x86-64.so.2" --force-rpath --set-rpath "$libraries" \
      "$tools"/wine/usr/lib/wine/wine{,server}64
}

# .NET on Arm loads OpenSSL, of which Debian has no cross package.
unpack_arm_openssl() {
  local apt="$tools/apt-arm64"
  mkdir -p "$apt/lists/partial" && touch "$apt/status"
  cat > "$apt/apt.conf" << END
APT::Architecture "arm64"; APT::Architectures { "arm64"; }; Dir::Cache "$apt";
Dir::State::lists "$apt/lists"; Dir::State::status "$apt/status";
END
  timeout -k 10 300 apt-get -c "$apt/apt.conf" update -q || true
  unpack arm64 -c "$apt/apt.conf" libssl3 || unpack arm64 -c "$apt/apt.conf" libssl3t64
}

# from_conda FOLDER PACKAGE...
from_conda() {
  fetch "${*:2}" timeout -k 10 600 micromamba create -y -p "$tools/$1" -c conda-forge "${@:2}"
  export PATH="$tools/$1/bin:$PATH"
}

install_packages
has_node || from_conda node nodejs=26 # Debian 12's is too old for the dashboard's tools.
has kube-apiserver kube-controller-manager kubectl helm ||
  from_conda kubernetes kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4
from_conda compose docker-compose=5 # Debian 12 has only version 1.
has syft || from_conda syft syft=1.44 # It writes a release's bills of materials.
fetch "Aspire's CLI" timeout -k 10 600 dotnet tool install Aspire.Cli --version 17.0.0 --tool-path "$tools/aspire"
export PATH="$tools/aspire:$PATH"
has weed || from_conda seaweedfs seaweedfs=4.18 # An S3 server.
if [[ " $* " == *" --long "* ]]; then
  fetch "qemu and brotli" apt_install qemu-user libc6-arm64-cross libstdc++6-arm64-cross brotli
  fetch "OpenSSL for arm64" unpack_arm_openssl
  export KVORUM_TEST_ARM64_LIBRARIES="$tools/arm64/usr/lib/aarch64-linux-gnu"
  has actionlint || from_conda actionlint actionlint
  has coredns || from_conda coredns coredns
fi
# Before Debian 13, promtool is part of the package prometheus.
unpack_program promtool "$(apt-cache show promtool > /dev/null 2>&1 && echo promtool || echo prometheus)"
unpack_program etcd etcd-server
unpack_program redis-server redis-server redis-tools
fetch "etcd 3.5" unpack_etcd35
export KVORUM_TEST_ETCD35="$tools/etcd35/usr/bin"
fetch "Go and etcd's client" unpack_go
export KVORUM_TEST_GO="$tools/go"
if [[ " ${TURNS-wine} " == *" wine "* && $EUID == 0 && $(uname -m) == x86_64 &&
  $(WINEDEBUG=-all wine --version) == wine-[89].* ]]; then
  fetch "Wine 10" unpack_wine
  export KVORUM_TEST_WINE="$tools/wine"
fi
