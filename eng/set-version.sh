#!/usr/bin/env bash
# Sets the version that the sources lead to, and gives it the changelog's first section. It commits nothing.
# Usage: eng/set-version.sh VERSION    for example: eng/set-version.sh 1.2.1
set -euo pipefail
next=${1:?expected a version such as 1.2.1}
cd "$(dirname "$0")/.."

fail() {
  echo "set-version.sh: $*" >&2
  exit 1
}

version=$(grep -oP '<VersionPrefix>\K[^<]+' Directory.Build.props)
last=$(tail -n 1 eng/releases.txt | cut -d ' ' -f 1)
[[ $last == *.*.* ]] || last+=.0
[[ $next =~ ^(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}$ ]] || fail "expected a version such as 1.2.1, found '$next'."
printf '%s\n' "$last" "$next" | sort -CuV || fail "expected a version above release $last, found $next."
[[ $version == "$last" || -z $(git tag --list "v$version") ]] || fail "start at the commit that recorded $version."

sed -i "s/<VersionPrefix>$version/<VersionPrefix>$next/" Directory.Build.props
sed -i "s/^version: .*/version: $next-dev/" deploy/helm/kvorum/Chart.yaml
# A restore would keep the old versions of project references.
git ls-files -z '*packages.lock.json' | xargs -0 sed -i "/\"Kvorum/s/\[$version-dev,/[$next-dev,/"
if [[ $version == "$last" ]]; then
  sed -i "0,/^## /s//## $next-dev\n\n## /" CHANGELOG.md
else
  sed -i "0,/^## .*/s//## $next-dev/" CHANGELOG.md
fi
