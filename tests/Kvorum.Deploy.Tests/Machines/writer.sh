#!/usr/bin/env bash
# Puts new keys under a prefix, to each URL in turn, until it is killed. It never repeats a write.
# Usage: writer.sh LOG PREFIX 'URL...' [CURL_OPTION...]    a line of LOG is: HTTP status, URL of the key, "revision"

log=$1 prefix=$2 urls=$3
key=0
while :; do
  batch=() # Its requests share their connections.
  for _ in {1..5}; do
    for url in $urls; do batch+=(--output /dev/null "$url/v1/kv/$prefix$((++key))"); done
  done
  curl --silent --connect-timeout 5 --max-time 10 --rate 2/s --request PUT --data-binary x "${@:4}" \
    --write-out '%{stderr}%{http_code} %{url} %header{etag}\n' "${batch[@]}" 2>> "$log"
done
