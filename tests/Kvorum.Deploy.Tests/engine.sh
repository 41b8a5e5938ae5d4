#!/usr/bin/env bash
# Serves Docker's API with podman, at DOCKER_HOST, until the test's sandbox ends.
# Podman leaves health checks to systemd, which the sandbox lacks. This runs them until a container is healthy.
# The pause is the Dockerfile's interval: a shorter one would use up the retries sooner than a real engine does.

podman system service --time 0 "$DOCKER_HOST" &
while sleep 10; do
  for container in $(podman ps --format '{{.ID}} {{.Status}}' | awk '!/\(healthy\)/ { print $1 }'); do
    podman healthcheck run "$container"
  done
done
