#!/usr/bin/env bash
# Makes the images of deploy/docker/Dockerfile without a registry, in a store of their own, and takes the program out.
# Usage: image.sh FOLDER    leaves there: kvorum, its library, each image's id, and podman's settings and store
# With KVORUM_TEST_NATIVE, the directory of a published program, the image gets that one and nothing is compiled.
#
# The images to start from are made here. That for building is empty: programs, libraries and packages are this machine's,
# mounted while it builds. That for running has what the program, nft and etcdctl load, copied from this machine.

set -euo pipefail

folder=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# runc and the limits: containers start with these also inside of another container or a small virtual machine.
cat > "$folder/containers.conf" << CONF
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
[network]
network_backend = "netavark"
network_config_dir = "$folder/networks"
CONF
cat > "$folder/storage.conf" << CONF
[storage]
driver = "overlay"
graphroot = "$folder/store"
runroot = "$folder/run"
CONF
export CONTAINERS_CONF="$folder/containers.conf" CONTAINERS_STORAGE_CONF="$folder/storage.conf"
export BUILDAH_FORMAT=docker # The other format has no health checks.

# Its mounts end with it, also when it is killed.
podman() { unshare --mount podman "$@"; }

# vfs works on any file system, but copies the whole image for each layer and each container.
if ! podman images > /dev/null; then
  rm -rf "${folder:?}"/{store,run}
  sed -i 's/^driver = .*/driver = "vfs"/' "$CONTAINERS_STORAGE_CONF"
fi

# import_image NAME ROOT
import_image() {
  tar --directory "$2" --create . | podman import --change "ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
    --change "ENV ASPNETCORE_HTTP_PORTS=8080" - "$1" > /dev/null # The official images set it, too.
  rm -rf "$2"
}

make_sdk_image() {
  local root="$folder/sdk" link
  mkdir -p "$root"/{usr,etc,tmp,root,run,var}
  for link in bin sbin lib lib64; do
    if [[ -L /$link ]]; then ln -s "usr/$link" "$root/$link"; else mkdir "$root/$link"; fi
  done
  cp /etc/passwd /etc/group "$root/etc"
  import_image kvorum-test-sdk "$root"
}

make_base_image() {
  local root="$folder/base" library file
  mkdir -p "$root"/{tmp,etc,bin}
  chmod 1777 "$root/tmp"
  cp "$(command -v dash)" "$root/bin/sh"
  cp "$(command -v sleep)" "$root/bin" # For the chart's preStop.
  echo root:x:0:0::/:/bin/sh > "$root/etc/passwd" # BuildKit reads both for USER.
  echo root:x:0: > "$root/etc/group"
  install -D "$(command -v nft)" "$root/usr/sbin/nft"
  install -D "$(command -v etcdctl)" "$root/usr/bin/etcdctl"
  local libraries=()
  for library in libstdc++.so.6 libgcc_s.so.1 libssl.so.3 libdl.so.2 librt.so.1 libpthread.so.0 libresolv.so.2; do
    file=$(ldconfig -p | awk -v name="$library" '$1 == name && !found++ { print $NF }')
    if [[ -n $file ]]; then libraries+=("$file"); fi
  done
  ldd "$root/bin/sh" "$root/usr/sbin/nft" "${libraries[@]}" | grep -o '/[^ :)]*' | grep -v "^$root" \
    | cat - <(printf '%s\n' "${libraries[@]}") | sort -u \
    | while read -r file; do install -D "$file" "$root$file"; done
  import_image kvorum-test-base "$root"
}

# Compose cannot mount this machine's SDK while it builds. In this image, 'dotnet publish' copies the finished program.
make_compose_sdk_image() {
  local root="$folder/sdk" program file
  for program in sh cp ln mkdir; do
    file=$(command -v "$program")
    install -D "$file" "$root/bin/$program"
    ldd "$file" | grep -o '/[^ :)]*' | while read -r file; do install -D "$file" "$root$file"; done
  done
  install -D -t "$root/published" "$folder"/{kvorum,librocksdb.so,THIRD-PARTY-NOTICES.txt}
  printf '#!/bin/sh\ncp -r /published /program\n' > "$root/bin/dotnet"
  touch "$root/bin/gcc"
  chmod +x "$root"/bin/*
  import_image kvorum-test-published "$root"
}

# build TARGET IMAGE
build() {
  podman build --quiet --network host ${KVORUM_TEST_NATIVE:+--build-context "program=$KVORUM_TEST_NATIVE"} \
    --volume /usr:/usr:ro --volume /etc/ssl:/etc/ssl:ro --volume "$HOME/.nuget:/root/.nuget" \
    --build-arg SDK_IMAGE=kvorum-test-sdk --build-arg BASE_IMAGE=kvorum-test-base --build-arg "VERSION=$version" \
    --target "$1" --tag "$2" --iidfile "$folder/$2.id" --file deploy/docker/Dockerfile .
}

version=$(if [[ ${KVORUM_TEST_NATIVE:-} ]]; then "$KVORUM_TEST_NATIVE/kvorum" version; else eng/version.sh; fi)
make_sdk_image
make_base_image
build node kvorum
build etcd kvorum-etcd
container=$(podman create --network none kvorum)
podman cp "$container:/usr/local/bin/kvorum" "$folder/kvorum"
podman cp "$container:/usr/local/bin/librocksdb.so" "$folder/librocksdb.so"
podman cp "$container:/usr/share/doc/kvorum/THIRD-PARTY-NOTICES.txt" "$folder" # Fails if it is missing.
podman rm "$container" > /dev/null
make_compose_sdk_image
