#!/usr/bin/env bash
# Makes a fresh, shallow clone of this checkout by its file:// URL, and adds the uncommitted changes.
# Usage: clone.sh DIRECTORY
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
if [[ -e $root/.git ]]; then git -c advice.detachedHead=false clone --quiet --depth 1 "file://$root" "$1"; else git init --quiet "$1"; fi
git -C "$1" --work-tree="$root" add --all
git -C "$1" checkout-index --all --force
git -C "$1" clean --force -d --quiet
# A changed tree is not the tagged release.
git -C "$1" diff --cached --quiet || git -C "$1" tag | xargs -r git -C "$1" tag --delete > /dev/null
