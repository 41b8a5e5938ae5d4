#!/usr/bin/env bash
# Records HEAD as a release for the compatibility tests, and begins the next version. It commits nothing.
# Usage: eng/record.sh NEXT_VERSION [PROBES]    for example: eng/record.sh 1.3.0
# Release 1.2.0 gets the name 1.2, and its patch the name 1.2.1. A candidate is not recorded.
# PROBES is a file with a line for each new command and route, in the form of the last release's interface.txt.
# Needs the .NET SDK, git, brotli, curl, etcdctl, jq and openssl.
set -euo pipefail
next=${1:?expected the next version, such as 1.3.0}
probes=$(cat "${2:-/dev/null}")
cd "$(dirname "$0")/.."

fail() {
  echo "record.sh: $*" >&2
  exit 1
}

for tool in dotnet git brotli curl etcdctl jq openssl; do
  command -v $tool > /dev/null || fail "$tool is not installed."
done
version=$(grep -oP '<VersionPrefix>\K[^<]+' Directory.Build.props)
[[ $next =~ ^(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}$ ]] || fail "expected a version such as 1.3.0, found '$next'."
printf '%s\n' "$version" "$next" | sort -CuV || fail "expected a version above $version, found $next."
[[ -z $(git status --porcelain) ]] || fail "the working tree has uncommitted changes."
[[ $(git tag --points-at HEAD "v$version") ]] || fail "HEAD lacks the tag v$version. A candidate is not recorded."
name=${version%.0}
commit=$(git rev-parse --short=8 HEAD)
read -r last_name last_commit < <(tail -n 1 eng/releases.txt)
released=tests/Kvorum.System.Tests/Released
work=$(mktemp -d)

finish() {
  (($? == 0)) || echo "record.sh: the record is incomplete. Run 'git stash --include-untracked' before a retry." >&2
  rm -rf "$work"
}
trap finish EXIT

# edit FILE SED_SCRIPT    Fails if the script changes nothing.
edit() {
  sed -E "$2" "$1" > "$work/edited"
  if cmp -s "$1" "$work/edited"; then fail "$1 has no text that matches: $2"; fi
  cp "$work/edited" "$1"
}

# The tests expect the values that the released program reported.
record_data() {
  local program engine hash lease counts quotas
  program=$(eng/released.sh "$commit")
  mkdir "$released/$commit"
  for engine in rocksdb memory; do
    eng/record-data.sh "$program" $engine "$work/$engine"
    (cd "$work/$engine" && tar -c -- *) | brotli --quality=9 --lgwin=24 > "$released/$commit/$engine.tar.br"
    hash=$(jq -e '.[0].HashKV.hash' "$work/$engine/hashkv.json")
    lease=$(tail -n 1 "$work/$engine/leases.txt")
    edit $released/ReleasedDataTests.cs \
      "s/^( +)\{ \"$last_name\", \"rocksdb\".*/&\n\1{ \"$name\", \"$engine\", ${hash}u, 0x$lease },/"
  done
  counts=$(jq -r '(input | .[0].HashKV) as $hash | "\(.header.revision), \($hash.compact_revision), \(.count)"' \
    "$work"/memory/{all-keys,hashkv}.json)
  quotas=$(jq -r '[(.prefixes[] | "\(.prefix): \(.bytes) of \(.limits.bytes) bytes, \(.keys) of \(.limits.keys) keys"),
    (.users[] | "\(.user): \(.limits.leases) leases")] | map(tojson) | join(", ")' "$work/memory/quotas.json")
  edit $released/ReleasedData.cs "/_ => throw/i\\
        \"$name\" => new(release, $counts, \"app/leased\", [\"app\", \"root\"])\\
        {\\
            Quotas = [$quotas],\\
        },"
}

list_release() {
  local cluster_version
  cluster_version=$(jq -e .supported_version "$work/memory/versions.json")
  echo "$name $commit" >> eng/releases.txt
  edit README.md "s/0\.1 to $last_name/0.1 to $name/"
  edit docs/internals/formats.md "/^\| $last_name \|/a| $name | 1 to $cluster_version | \`$commit\` |"
  sed -i "s/| not released |\$/| \`$commit\` |/" docs/internals/formats.md
  edit CHANGELOG.md "s/^## $name(\.0)?(-dev)?$/## $name\n\nReleased on $(git log -1 --format=%cs)./"
}

record_api() {
  local unshipped
  for unshipped in src/*/PublicAPI.Unshipped.txt; do
    sed '/^#/d' "$unshipped" >> "${unshipped/Unshipped/Shipped}"
    echo '#nullable enable' > "$unshipped"
  done
}

record_interface() {
  sed "1s/$last_commit/$commit/" "$released/$last_commit/interface.txt" |
    PROBES=$probes awk '$0 == "# end" && ENVIRON["PROBES"] { print ENVIRON["PROBES"] } 1' \
      > "$released/$commit/interface.txt"
  KVORUM_REWRITE=1 dotnet test --project tests/Kvorum.System.Tests \
    --filter-method '*.The_list_is_what_the_released_program_returns'
  rm "$released/$last_commit/interface.txt"
}

record_values() {
  KVORUM_REWRITE=1 dotnet test --project tests/Kvorum.Client.Tests \
    --filter-method '*.The_last_release_has_its_recorded_bytes'
}

record_data
list_release
eng/set-version.sh "$next"
record_api
record_interface
record_values
dotnet test --project tests/Kvorum.System.Tests --no-build --filter-method '*.ReleasedDataTests.A_released_*'
echo "Recorded $name. Commit the changes."
