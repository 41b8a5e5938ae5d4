#!/usr/bin/env bash
# Kills nodes and keeps their data. start.sh starts them again.
# Usage: stop.sh node1 [node2 ...]

source "$(dirname "${BASH_SOURCE[0]}")/lab.sh"

on_containers "stop -t 0" "$@"
