#!/usr/bin/env bash
# Runs a command of Go on the packages that eng/tools.sh has unpacked, among them etcd's client. It downloads nothing.
# Usage: KVORUM_TEST_GO=FOLDER eng/go.sh COMMAND [ARGUMENT...]
set -euo pipefail
root=${KVORUM_TEST_GO:?expected the folder with the unpacked packages}
export GOROOT=$root/usr/lib/go-1.24 GOPATH=$root/usr/share/gocode GO111MODULE=off GOTOOLCHAIN=local CGO_ENABLED=0
export GOCACHE=$root/cache GOFLAGS=-buildvcs=false
exec "$GOROOT/bin/go" "$@"
