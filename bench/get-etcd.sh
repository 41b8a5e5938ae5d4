#!/usr/bin/env bash
# Puts etcd, etcdctl and etcd's load generator, benchmark, into FOLDER/bin. It needs Debian, and installs nothing:
# a private apt configuration reads the suite forky from the system's mirror.
set -euo pipefail

mkdir -p "${1:?Expected a folder outside the clone: bench/get-etcd.sh FOLDER}/bin"
bin=$(realpath "$1/bin")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# shellcheck disable=SC2016 # apt expands it.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mkdir -p lists/partial archives/partial source
touch status
printf '%s\n' {deb,deb-src}" ${mirror:?Expected a Debian mirror: run apt-get update first.} forky main" > sources.list
cat > apt.conf << END
Dir::Etc::sourcelist "$work/sources.list"; Dir::Etc::sourceparts "-"; Dir::Cache "$work";
Dir::State::lists "$work/lists"; Dir::State::status "$work/status";
END
apt-get -c apt.conf update -q

# Debian does not package the generator. Its source needs only Go and the Go libraries among etcd's build dependencies.
apt-get -c apt.conf build-dep --simulate etcd | awk '$1 == "Inst" && $2 ~ /^golang-/ { print $2 }' \
  | xargs apt-get -c apt.conf download -q etcd-server etcd-client
for package in ./*.deb; do dpkg-deb -x "$package" root; done
(cd source && apt-get -c ../apt.conf source -q etcd)

export GOPATH="$work/root/usr/share/gocode" GOCACHE="$work/cache" GO111MODULE=off CGO_ENABLED=0
mv -T source/etcd-*/ "$GOPATH/src/go.etcd.io/etcd"
root/usr/lib/go/bin/go build -o "$bin/benchmark" go.etcd.io/etcd/tools/benchmark
cp root/usr/bin/{etcd,etcdctl} "$bin"
"$bin/etcd" --version
