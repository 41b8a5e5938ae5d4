#!/usr/bin/env bash
# Writes the files that the tests' ReleasedData describes, with three nodes of a released program.
# A new stored feature needs a line in write_data.
# Usage: [PORT=29379] eng/record-data.sh PROGRAM ENGINE DIRECTORY    The nodes use six ports from PORT on.
# Needs curl, etcdctl, jq and openssl.
set -euo pipefail
program=$(realpath "${1:?expected a program}")
engine=${2:?expected memory or rocksdb}
mkdir "${3:?expected a new directory}"
cd "$3"
port=${PORT:-29379}
unset "${!KVORUM_@}" "${!ETCD_@}" "${!ETCDCTL_@}"
pids=()
login=()
trap 'jobs -pr | xargs -r kill -KILL' EXIT

client_url() { echo "http://127.0.0.1:$((port + 2 * $1 - 2))"; }
peer_url() { echo "http://127.0.0.1:$((port + 2 * $1 - 1))"; }
kvorum() { "$program" "$@" --endpoints "$(client_url 1)" --timeout 60s "${login[@]}"; }
etcd_client() { etcdctl --endpoints "$(client_url "${node:-1}")" --{dial,command}-timeout=60s "${login[@]}" "$@"; }

start_nodes() {
  local number
  for number in {0..5}; do
    if (: < "/dev/tcp/127.0.0.1/$((port + number))") 2> /dev/null; then
      echo "record-data.sh: port $((port + number)) is in use. Set PORT." >&2
      exit 1
    fi
  done
  openssl rand -hex 32 > archive.key
  mkdir archive
  for number in 1 2 3; do
    "$program" serve --name "n$number" --data-dir "n$number" --engine "$engine" --log-level error \
      --listen-client-urls "$(client_url "$number")" --listen-peer-urls "$(peer_url "$number")" \
      --initial-cluster "n1=$(peer_url 1),n2=$(peer_url 2),n3=$(peer_url 3)" --election-timeout 5000 \
      --wal-segment-bytes 4MiB --snapshot-log-bytes 1MiB --archive archive --archive-key-file archive.key &
    pids+=($!)
  done
}

# wait_for_archive REVISION
wait_for_archive() {
  local deadline=$((SECONDS + 120))
  until [[ $(find archive -name "*-r$1.log") ]]; do
    if ((SECONDS > deadline)); then
      echo "record-data.sh: the archive did not reach revision $1." >&2
      exit 1
    fi
    sleep 0.2
  done
}

# The values fill more than one log segment, and cause a snapshot.
write_data() {
  local round lease user
  for round in 1 2 3 4; do
    curl -fsS -X PUT --data-binary "$(seq -s , "$round" 700)" "$(client_url 1)/v1/kv/app/k[1-200]"
  done
  etcd_client del --prefix app/k19
  kvorum append list tea
  kvorum append list milk
  printf '\x00\x80\xff' | etcd_client put other/€
  lease=$(etcd_client lease grant 2000000000 | cut -d ' ' -f 2)
  etcd_client put app/leased yes --lease "$lease"
  etcd_client compaction 100
  for user in root app; do
    etcd_client user add "$user:$user-password"
    etcd_client role add "$user"
    etcd_client user grant-role "$user" "$user"
  done
  etcd_client role grant-permission app --prefix readwrite app/
  kvorum quota set prefix app/ --bytes 64MiB --keys 100000
  kvorum quota set user app --leases 100
  etcd_client auth enable
  login=(--user root:root-password)
  etcd_client put app/last yes
}

start_nodes
wait_for_archive 1
write_data > /dev/null
for node in 3 2 1; do etcd_client get '' --prefix -w json > all-keys.json; done # The read makes each node catch up.
etcd_client get '' --prefix --rev 700 -w json > at700.json
etcd_client endpoint hashkv -w json > hashkv.json
etcd_client lease list > leases.txt
kvorum quota list --output json > quotas.json
kvorum upgrade status --output json > versions.json
kvorum snapshot save snapshot.db > /dev/null
wait_for_archive "$(jq .header.revision all-keys.json)"

disown "${pids[2]}" # Bash would report the kill as an error.
kill -KILL "${pids[2]}"
for pid in "${pids[@]:0:2}"; do
  kill -TERM "$pid"
  wait "$pid"
done
