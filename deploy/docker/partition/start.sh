#!/usr/bin/env bash
# Starts stopped nodes with their data.
# Usage: start.sh node1 [node2 ...]

source "$(dirname "${BASH_SOURCE[0]}")/lab.sh"

on_containers start "$@"
