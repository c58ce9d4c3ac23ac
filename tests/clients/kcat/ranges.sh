#!/usr/bin/env bash
# A reader of offset ranges: `ranges.sh ISOLATION TOPIC:FROM:END…`. See tests/histories/readers.py. kcat finds the ends itself.
set -euo pipefail

isolation=$1
shift
readers=()
for range in "$@"; do
  IFS=: read -r topic from _ <<<"$range"
  # With one write for each line, the output of the processes does not mix.
  stdbuf -oL kcat -b "$BOOTSTRAP" -C -q -e -t "$topic" -p 0 -o "$from" -f '%t\t%o\t%k\t%s\n' \
    -X "isolation.level=$isolation" -X fetch.wait.max.ms=100 -X auto.offset.reset=error &
  readers+=($!)
done

for reader in "${readers[@]}"; do
  wait "$reader"
done
