#!/bin/sh
# down.sh: shuts down the cluster that up.sh booted, and removes its machines and disks.
set -eu
out=$(cd "$(dirname "$0")/../.." && pwd)/out/cluster
. "$(dirname "$0")/running.sh"

if running; then
  kill "$pid"
  while running; do sleep 1; done
else
  echo "no cluster runs"
fi
rm -f "$out/run.pid" "$out/kubectl" "$out/curl" "$out/on" "$out/terminate"
