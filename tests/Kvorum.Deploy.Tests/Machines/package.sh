#!/usr/bin/env bash
# Makes the Debian package of a source tree as its eng/release.sh does, without the rest of a release.
# Usage: package.sh SOURCE VERSION FOLDER [PROGRAM_FOLDER]    compiles the native program unless it is given

set -euo pipefail
umask 022
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/release" "$3"

if [[ -n ${4:-} ]]; then
  ln -s "$4" "$work/program"
else
  dotnet publish src/Kvorum.Cli -c Release -v quiet --disable-build-servers -o "$work/program"
fi
eval "$(sed -n '/^make_deb()/,/^}/p' eng/release.sh)"
version=$2 architecture=amd64 make_deb
mv "$work"/release/*.deb "$3"
