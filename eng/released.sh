#!/usr/bin/env bash
# Builds a release's program and libraries from git history, once, and prints the program's path.
# Usage: eng/released.sh COMMIT, where COMMIT is the last in eng/releases.txt.
# Exits with 3 if this clone lacks the commit.
set -euo pipefail
commit=${1:?expected a commit of eng/releases.txt}
root=$(cd "$(dirname "$0")/.." && pwd)
target=$root/out/released/$commit

mkdir -p "$root/out/released"
exec 9> "$target.lock"
flock 9
if [ ! -d "$target" ]; then
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2> /dev/null; then
    echo "This clone lacks commit $commit. Fetch the history: git fetch --unshallow" >&2
    exit 3
  fi

  source=$(mktemp -d)
  trap 'rm -rf "$source" "$target.new"' EXIT
  git -C "$root" archive "$commit" | tar -x -C "$source"
  projects=
  for name in Kvorum.{Cli,Testing,Client.AspNetCore,ServiceDiscovery}; do
    projects+="<Project Path=\"src/$name/$name.csproj\" />"
  done
  echo "<Solution>$projects</Solution>" > "$source/Released.slnx"
  # A release has passed its checks, so the compiler only emits code. Its server must not inherit the lock.
  dotnet build "$source/Released.slnx" -c Release -m:1 -v quiet -p:OutDir="$target.new/" \
    -p:RunAnalyzers=false -p:Features=run-nullable-analysis=never -p:WarningLevel=0 -p:GenerateDocumentationFile=false \
    -p:DebugType=none -p:ProduceReferenceAssembly=false -p:SatelliteResourceLanguages=en >&2 9>&-
  mv "$target.new" "$target"
fi
echo "$target/kvorum"
