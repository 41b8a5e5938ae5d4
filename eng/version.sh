#!/bin/sh
# Prints the version of this source tree. Different contents get different versions, and later ones sort higher:
#   0.3.0                               the commit tagged v0.3.0
#   0.3.0-dev.20261225181955.g1a2b3c4   any other commit, by its time in UTC; tags and history are not needed
#   0.3.0-dev.20261225183010.local1234  uncommitted changes, or no git data: the newest source file's time, all names' sum
set -eu
cd "$(dirname "$0")/.."
prefix=$(sed -n 's|.*<VersionPrefix>\(.*\)</VersionPrefix>.*|\1|p' Directory.Build.props)
sources='src proto docs README.md Directory.Build.props Directory.Build.targets Directory.Packages.props'

# shellcheck disable=SC2086
newest() {
  find $sources \( -name bin -o -name obj \) -prune -o -type f -exec ls -t {} + | sed -n 1p | tr '\n' '\0' |
    xargs -0 -I {} date -r {} +%s
}

# 'git archive' fills this in, and gives every file the commit's time.
# shellcheck disable=SC2016
commit='$Format:%ct %H %D$'
changed=
if [ -e .git ] && head=$(git log -1 --no-show-signature --decorate=short --format='%ct %H %D' 2> /dev/null); then
  commit=$head
  # shellcheck disable=SC2086
  changed=$(git --no-optional-locks status --porcelain --untracked-files=normal -- $sources)
elif [ "${commit#\$}" != "$commit" ] || [ "$(newest)" -gt "${commit%% *}" ]; then
  changed=yes
fi

stamp() { date -u -d "@$1" +%Y%m%d%H%M%S 2> /dev/null || date -u -r "$1" +%Y%m%d%H%M%S; }
if [ -n "$changed" ]; then
  # shellcheck disable=SC2086
  names=$(find $sources \( -name bin -o -name obj \) -prune -o -type f -print | LC_ALL=C sort | cksum)
  echo "$prefix-dev.$(stamp "$(newest)").local${names%% *}"
else
  case "$commit," in
    *"tag: v$prefix,"*) echo "$prefix" ;;
    *) echo "$prefix-dev.$(stamp "${commit%% *}").g$(echo "${commit#* }" | cut -c 1-7)" ;;
  esac
fi
