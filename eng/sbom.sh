#!/usr/bin/env bash
# Prints the CycloneDX bill of materials of a program that includes the .NET runtime.
# Usage: eng/sbom.sh VERSION DEPS_JSON    DEPS_JSON is the kvorum.deps.json of the program's build.
# Needs syft and jq.
set -euo pipefail
version=${1:?expected a version}
dependencies=${2:?expected the path of kvorum.deps.json}
root=$(cd "$(dirname "$0")/.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Syft would list Kvorum's own assemblies and the dashboard itself as packages of the public registries.
# It would also keep the prefix "runtimepack.", with which no advisory matches the runtime.
jq '(.libraries | map_values(select(.type == "reference")) | keys) as $own
  | del(.libraries[$own[]], .targets[][$own[]])' "$dependencies" |
  sed 's/"runtimepack\./"/' > "$work/kvorum.deps.json"
jq 'del(.packages[""])' "$root/web/package-lock.json" > "$work/package-lock.json"
bill=$(SYFT_CHECK_FOR_APP_UPDATE=false SYFT_FILE_METADATA_SELECTION=none \
  syft scan "dir:$work" --source-name kvorum --source-version "$version" --output cyclonedx-json)

for part in Microsoft.NETCore.App.Runtime Microsoft.AspNetCore.App.Runtime RocksDB preact; do
  if ! jq -e --arg part "$part" 'any(.components[]; .name | startswith($part))' <<< "$bill" > /dev/null; then
    echo "sbom.sh: the bill of materials for '$dependencies' lacks $part." >&2
    exit 1
  fi
done
jq . <<< "$bill"
