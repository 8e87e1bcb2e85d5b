#!/bin/sh
# down.sh: shuts down the cluster that up.sh booted, and removes its machines and disks.
set -eu
out=$(cd "$(dirname "$0")/../../.." && pwd)/out/cluster
. "$(dirname "$0")/running.sh"

if running; then
  kill "$pid"
  while running; do sleep 1; done
else
  echo "no cluster runs"
fi
for name in run.pid kubectl curl on terminate publish rollout status rekindle assets; do rm -f "$out/$name"; done
