#!/usr/bin/env bash
# Runs a command beside a fresh installation of Wine, and then stops every Windows process in it.
# Usage: eng/wine.sh COMMAND...    Needs Debian's wine and wine64, but no display.
set -euo pipefail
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
