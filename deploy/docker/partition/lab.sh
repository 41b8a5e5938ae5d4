# What the scripts beside this one share: the engine, and the containers of the nodes. Sourced, not run.

set -euo pipefail

fail() {
  echo "$(basename "$0"): $*" >&2
  exit 1
}

# CONTAINER_ENGINE decides; else whichever runs the nodes, for a machine may have both.
find_engine() {
  if [[ -n ${CONTAINER_ENGINE:-} ]]; then
    command -v "$CONTAINER_ENGINE" > /dev/null || fail "CONTAINER_ENGINE: there is no program '$CONTAINER_ENGINE'."
    echo "$CONTAINER_ENGINE"
    return
  fi
  local candidate found=""
  for candidate in docker podman; do
    command -v "$candidate" > /dev/null || continue
    found+=" $candidate"
    if [[ -n $("$candidate" ps --all --quiet --filter label=kvorum.node 2> /dev/null) ]]; then
      echo "$candidate"
      return
    fi
  done
  [[ -n $found ]] || fail "neither docker nor podman is installed."
  fail "no node runs under${found// / or }; 'compose up' in $(dirname "$0") starts them (with sudo there, with sudo here)."
}

engine=$(find_engine)

# The running nodes, one a line, in their order.
nodes() {
  "$engine" ps --quiet --filter label=kvorum.node \
    | xargs -r "$engine" inspect --format '{{index .Config.Labels "kvorum.node"}}' | sort
}

container_of() { "$engine" ps --all --quiet --filter "label=kvorum.node=$1"; }

# on_containers COMMAND NODE...    Runs a command of the engine, unless one of the nodes is unknown.
on_containers() {
  local command node container containers=()
  read -ra command <<< "$1"
  (($# > 1)) || fail "expected the name of a node, found nothing."
  for node in "${@:2}"; do
    container=$(container_of "$node")
    [[ -n $node && -n $container ]] || fail "expected the name of a node, such as node1, found '$node'."
    containers+=("$container")
  done
  "$engine" "${command[@]}" "${containers[@]}" > /dev/null
}

address_of() {
  "$engine" inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}' "$(container_of "$1")"
}

# Replaces what a node drops by what stdin says, at one moment; without a word it drops nothing.
filter() {
  { echo "table inet kvorum"; echo "delete table inet kvorum"; cat; } \
    | "$engine" exec --interactive --user 0 "$(container_of "$1")" nft -f -
}
