#!/usr/bin/env bash
# Makes a release: a native archive and a Debian package for this machine's architecture, archives for other platforms,
# a bill of materials for each archive, all NuGet packages, the Helm chart, the site, release notes and SHA256SUMS.
# Usage: eng/release.sh [DIRECTORY [PLATFORM...]]    default: out/release/VERSION win-x64 linux-arm64 osx-arm64
# With KVORUM_UNPUBLISHED=1, a tagged commit may have an outdated runtime. Do not publish that release.
# Needs the .NET SDK, gcc or clang, binutils, dpkg-deb, zip, jq, helm and syft.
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

# The runtime and the Microsoft.Extensions packages get their patches together, so a lower one lacks security fixes.
check_runtime() {
  local runtime packages
  [[ $version != *-dev* && ${KVORUM_UNPUBLISHED:-} != 1 ]] || return 0
  runtime=$(grep -oP '<RuntimePatch>\K[^<]+' src/Kvorum.Cli/Properties/Native.targets)
  packages=$(grep -oP 'Include="Microsoft.Extensions.Hosting.WindowsServices" Version="\K[^"]+' \
    Directory.Packages.props)
  printf '%s\n' "$packages" "$runtime" | sort -CV ||
    fail "expected RuntimePatch $packages or later in src/Kvorum.Cli/Properties/Native.targets, found $runtime." \
      "For a release that you will not publish, set KVORUM_UNPUBLISHED=1."
}

for tool in dotnet objdump dpkg dpkg-deb zip jq helm syft; do
  command -v $tool > /dev/null || fail "$tool is not installed."
done
[[ -z $(ls -A "$target" 2> /dev/null) ]] || fail "'$target' is not empty. Delete it, or name another directory."
number=${version%%-*}
if [[ -e .git && $version == *-dev.*.g* ]] && tag=$(git tag --points-at HEAD | grep -E '^v[0-9]{1,2}\.[0-9]'); then
  fail "expected the tag v$number or v$number-rc.N, found $tag. eng/set-version.sh changes the sources' version."
fi
# The version reflects changed sources, but not a changed changelog, license, sample or packaged deployment file.
if [[ -e .git && $version != *-dev* ]]; then
  packaged=(CHANGELOG.md LICENSE samples deploy/{debian,helm/kvorum,systemd,prometheus/alerts.yml})
  changed=$(git diff --name-only HEAD -- "${packaged[@]}" && git ls-files --others --exclude-standard "${packaged[@]}")
  [[ -z $changed ]] || fail "these files differ from the tag v$version: ${changed//$'\n'/, }." \
    "Undo the changes, or commit them and move the tag."
fi
# The section of 1.2.0 has the heading "1.2.0-dev", "1.2.0" or "1.2".
heading=$(grep -m 1 -E "^## ($number(-dev)?|${number%.0})( |$)" CHANGELOG.md) ||
  fail "CHANGELOG.md has no section for $number."
[[ $version != "$number" || $heading != *-dev* ]] ||
  fail "remove '-dev' from the heading in CHANGELOG.md before you tag."
check_runtime
# A build finds the version itself, but only after the restore, from which kvorum.deps.json takes its versions.
options=(-v quiet)
[[ $version == *-dev* ]] || options+=("-p:Version=$version")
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

# make_archive PLATFORM FOLDER DEPS_JSON
make_archive() {
  local name=kvorum-$version-$1
  eng/sbom.sh "$version" "$3" > "$work/release/$name.cdx.json"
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
  install -D -m 640 deploy/debian/kvorum.json "$tree/etc/kvorum/kvorum.json" # postinst sets its group.
  install -D -m 644 LICENSE "$tree/usr/share/doc/kvorum/copyright"
  install -m 644 "$work/program/THIRD-PARTY-NOTICES.txt" "$tree/usr/share/doc/kvorum"
  install -D -m 644 -t "$tree/usr/share/kvorum" deploy/prometheus/alerts.yml
  install -D -m 755 -t "$tree/DEBIAN" deploy/debian/{postinst,prerm,postrm}
  echo /etc/kvorum/kvorum.json > "$tree/DEBIAN/conffiles"
  glibc=$(objdump -T "$work"/program/{kvorum,librocksdb.so} | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1)
  sed "s/@VERSION@/$deb_version/; s/@ARCHITECTURE@/$architecture/; s/@GLIBC@/$glibc/
    s/@SIZE@/$(du -sk "$tree" | cut -f 1)/" deploy/debian/control > "$tree/DEBIAN/control"
  # The file's name has no tilde, because GitHub would replace it, and the checksums would name a missing file.
  dpkg-deb --root-owner-group -Zgzip --build "$tree" "$work/release/kvorum_${version}_$architecture.deb" > /dev/null
}

# The chart of a tag runs the image of its version.
make_chart() {
  cp -r deploy/helm/kvorum "$work/chart"
  [[ $version == *-dev* ]] || sed -i "s/^  tag: .*/  tag: $version/" "$work/chart/values.yaml"
  helm package "$work/chart" --version "$version" --app-version "$version" --destination "$work/release" > /dev/null
}

# An advisory stops a tagged release. A development build only reports it, so that old commits still build.
check_advisories() {
  local code=0
  eng/advisories.sh "$work"/release/*.cdx.json src/*/packages.lock.json | tee "$work/advisories" >&2 || code=$?
  case $code in
    0 | 4) ;;
    3) [[ $version == *-dev* ]] || fail "update the packages that have advisories." ;;
    *) fail "eng/advisories.sh failed." ;;
  esac
}

# The notes are read outside the repository, so the changelog's relative links become plain text.
make_notes() {
  cat > "$work/release/RELEASE-NOTES.md" << END
# Kvorum $version

Built on $(date -u +%F). The manual, with the upgrade guide and the known issues, is in \`kvorum-$version-site.tar.gz\`.

## Changes
$(awk -v heading="$heading" '/^## / { inside = ($0 == heading); next } inside' CHANGELOG.md |
    sed -zE 's/\[([^][]*)\]\([^):]*\)/\1/g')

## Dependencies

Each \`*.cdx.json\` is the bill of materials of one archive. The native program includes:

$(jq -r '.components[] | select(.name | test("App.Runtime|^RocksDB$")) | "- \(.name) \(.version)"' \
    "$work/release/kvorum-$version-linux-$architecture.cdx.json")

$(cat "$work/advisories")

The check of advisories covers neither the dashboard's npm packages nor the C and C++ code in the RocksDB package.
END
}

cp eng/feed.config "$work/release"
make_chart
dotnet pack "${options[@]}" -p:PackageOutputPath="$work/release"
make_site
dotnet publish src/Kvorum.Cli -c Release "${options[@]}" -o "$work/program"
[[ ! -e $work/program/kvorum.dll ]] || fail "the program is not native: install gcc and libc6-dev."
[[ $("$work/program/kvorum" version) == "$version" ]] || fail "the sources changed during the build."
chmod 644 "$work/program/librocksdb.so"
make_archive "linux-$architecture" "$work/program" \
  "src/Kvorum.Cli/bin/Release/net11.0/linux-${architecture/amd64/x64}/kvorum.deps.json"
make_deb

# The native compiler needs the target's linker, so these archives bring the .NET runtime instead.
for platform in "${platforms[@]}"; do
  [[ $platform != "linux-$architecture" ]] || continue
  dotnet publish src/Kvorum.Cli -c Release "${options[@]}" -r "$platform" --self-contained -p:PublishAot=false \
    -o "$work/$platform"
  make_archive "$platform" "$work/$platform" "$work/$platform/kvorum.deps.json"
done
check_advisories
make_notes
[[ $(eng/version.sh) == "$version" ]] || fail "the sources changed during the build."
(cd "$work/release" && sha256sum -- * > ../SHA256SUMS)
mkdir -p "$target"
mv "$work"/release/* "$work/SHA256SUMS" "$target"
ls -d "$target"/*
