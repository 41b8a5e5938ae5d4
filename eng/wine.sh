#!/usr/bin/env bash
# Runs a command beside a fresh installation of Wine, and then stops every Windows process in it.
# Usage: eng/wine.sh COMMAND...    Needs Debian's wine and wine64, but no display.
set -euo pipefail

# KVORUM_TEST_WINE is the folder into which eng/tools.sh has unpacked a newer Wine. Wine's paths are fixed, so this
# script mounts that folder over them, in its own mount namespace.
if [[ ${KVORUM_TEST_WINE:-} ]]; then
  # shellcheck disable=SC2016 # The inner shell expands them.
  KVORUM_TEST_WINE='' exec unshare --mount bash -ec '
    for path in /usr/{lib,lib/x86_64-linux-gnu,share}/wine; do mount --bind "$0$path" "$path"; done
    exec "$@"' "$KVORUM_TEST_WINE" "$0" "$@"
fi

# Under Wine 8, .NET cannot interrupt a thread that spins, so a garbage collection can hang.
if [[ $(WINEDEBUG=-all wine --version) != wine-[1-9][0-9]* ]]; then
  echo "This needs Wine 10 or later (eng/tools.sh)." && exit 77
fi

WINEPREFIX=$(mktemp -d)
export WINEPREFIX WINEDEBUG=-all WINEDLLOVERRIDES='mshtml,winedbg.exe,winemenubuilder.exe=' LC_ALL=C.UTF-8
unset DISPLAY WAYLAND_DISPLAY
trap 'wineserver -k || true; wineserver -w; rm -rf "$WINEPREFIX"' EXIT

start_wine() {
  # With mscoree, the installation would offer to download Mono; without it, .NET loads no assembly.
  WINEDLLOVERRIDES+=';mscoree=' timeout 300 wine winecfg -v win10 &&
    # Wine would give a service only 10 s to start.
    wine reg add 'HKLM\System\CurrentControlSet\Control' /v ServicesPipeTimeout /d 120000 /f &&
    (wineserver -k || true) && wineserver -w && wineserver -p && timeout 300 wine cmd /c exit
}

# The server and Wine's own services start here, so that they inherit no pipe of a test.
start_wine < /dev/null &> "$WINEPREFIX/boot.log" || (cat "$WINEPREFIX/boot.log"; false)
"$@"
