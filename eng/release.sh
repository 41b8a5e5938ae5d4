#!/usr/bin/env bash
# Makes a release: a native archive and a Debian package for this machine's architecture, archives for other platforms,
# all NuGet packages, the manual as a site, and SHA256SUMS.
# Usage: eng/release.sh [DIRECTORY [PLATFORM...]]    default: out/release/VERSION win-x64 linux-arm64 osx-arm64
# Needs the .NET SDK, gcc or clang, binutils, dpkg-deb and zip.
set -euo pipefail
umask 022
root=$(cd "$(dirname "$0")/.." && pwd)
version=$("$root/eng/version.sh")
target=$(realpath -m "${1:-$root/out/release/$version}")
platforms=("${@:2}")
((${#platforms[@]} > 0)) || platforms=(win-x64 linux-arm64 osx-arm64)
cd "$root"

fail() {
  echo "release.sh: $*" >&2
  exit 1
}

for tool in dotnet objdump dpkg dpkg-deb zip; do command -v $tool > /dev/null || fail "$tool is not installed."; done
[[ -z $(ls -A "$target" 2> /dev/null) ]] || fail "'$target' is not empty. Delete it, or name another directory."
architecture=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/release"

# make_tar NAME
make_tar() { tar --directory "$work" --sort=name --owner=0 --group=0 --numeric-owner -czf "$work/release/$1.tar.gz" "$1"; }

make_site() {
  dotnet run -p:RunAnalyzers=false eng/site.cs "$work/release"
  cp -r out/site "$work/kvorum-$version-site"
  make_tar "kvorum-$version-site"
}

# make_archive PLATFORM FOLDER
make_archive() {
  local name=kvorum-$version-$1
  cp -r "$2" "$work/$name"
  cp LICENSE README.md CHANGELOG.md deploy/prometheus/alerts.yml "$work/$name"
  if [[ $1 == linux-* ]]; then cp deploy/systemd/kvorum.service "$work/$name"; fi
  if [[ $1 == win-* ]]; then
    (cd "$work" && zip -qr "release/$name.zip" "$name")
  else
    make_tar "$name"
  fi
}

make_deb() {
  local tree=$work/deb deb_version=${version/-/\~} glibc # A tilde sorts before the release.
  install -D -m 755 -t "$tree/usr/lib/kvorum" "$work/program/kvorum"
  install -m 644 "$work/program/librocksdb.so" "$tree/usr/lib/kvorum"
  mkdir -p "$tree/usr/bin" "$tree/lib/systemd/system"
  ln -s ../lib/kvorum/kvorum "$tree/usr/bin/kvorum"
  sed s,/usr/local/bin/,/usr/bin/, deploy/systemd/kvorum.service > "$tree/lib/systemd/system/kvorum.service"
  install -D -m 644 deploy/debian/kvorum.json "$tree/etc/kvorum/kvorum.json"
  install -D -m 644 LICENSE "$tree/usr/share/doc/kvorum/copyright"
  install -m 644 "$work/program/THIRD-PARTY-NOTICES.txt" "$tree/usr/share/doc/kvorum"
  install -D -m 644 -t "$tree/usr/share/kvorum" deploy/prometheus/alerts.yml
  install -D -m 755 -t "$tree/DEBIAN" deploy/debian/{postinst,prerm,postrm}
  echo /etc/kvorum/kvorum.json > "$tree/DEBIAN/conffiles"
  glibc=$(objdump -T "$work"/program/{kvorum,librocksdb.so} | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1)
  sed "s/@VERSION@/$deb_version/; s/@ARCHITECTURE@/$architecture/; s/@GLIBC@/$glibc/
    s/@SIZE@/$(du -sk "$tree" | cut -f 1)/" deploy/debian/control > "$tree/DEBIAN/control"
  dpkg-deb --root-owner-group -Zgzip --build "$tree" "$work/release/kvorum_${deb_version}_$architecture.deb" > /dev/null
}

dotnet pack -v quiet -p:PackageOutputPath="$work/release"
make_site
dotnet publish src/Kvorum.Cli -c Release -v quiet -o "$work/program"
[[ ! -e $work/program/kvorum.dll ]] || fail "the program is not native: install gcc and libc6-dev."
[[ $("$work/program/kvorum" version) == "$version" ]] || fail "the sources changed during the build."
chmod 644 "$work/program/librocksdb.so"
make_archive "linux-$architecture" "$work/program"
make_deb

# The native compiler needs the target's linker, so these archives bring the .NET runtime instead.
for platform in "${platforms[@]}"; do
  [[ $platform != "linux-$architecture" ]] || continue
  dotnet publish src/Kvorum.Cli -c Release -v quiet -r "$platform" --self-contained -p:PublishAot=false -o "$work/$platform"
  make_archive "$platform" "$work/$platform"
done
[[ $(eng/version.sh) == "$version" ]] || fail "the sources changed during the build."
(cd "$work/release" && sha256sum -- * > ../SHA256SUMS)
mkdir -p "$target"
mv "$work"/release/* "$work/SHA256SUMS" "$target"
ls -d "$target"/*
