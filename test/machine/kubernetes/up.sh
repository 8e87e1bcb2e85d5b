#!/bin/sh
# up.sh [FLAG...]: boots a cluster in the background, and returns when its nodes are Ready. `down.sh` shuts it down. It takes the same flags
# as `go run ./machine/kubernetes`, such as --masters 3.
set -eu
cd "$(dirname "$0")/../.."
out=$(cd .. && pwd)/out/cluster
mkdir -p "$out"
. machine/kubernetes/running.sh
if running; then
  echo "a cluster is running already: use $out/kubectl, or end it with make cluster-down"
  exit 1
fi
rm -f "$out/kubectl"
[ -e "$out/run" ] || echo "building the simulated region; the first time takes minutes"
go build -o "$out/run" ./machine/kubernetes
: >"$out/log"
setsid "$out/run" "$@" >>"$out/log" 2>&1 </dev/null &
echo $! >"$out/run.pid"
trap 'echo "it goes on in the background: make cluster-down ends it"; exit 130' INT

shown=0
show() {
  lines=$(wc -l <"$out/log")
  head -n "$lines" "$out/log" | tail -n +$((shown + 1))
  shown=$lines
}
while [ ! -x "$out/kubectl" ]; do
  kill -0 "$(cat "$out/run.pid")" 2>/dev/null || { show; exit 1; }
  show
  sleep 1
done
show
cat <<TXT
Use it:      $out/kubectl get nodes
See it:      $out/status
Reach it:    $out/curl http://NAME of a load balancer, or http://NODE:NODEPORT
Look inside: $out/on INSTANCE rekindle status
Change it:   edit $out/assets/cluster.yaml, then $out/publish
Follow it:   $out/rollout status --wait
Break it:    $out/terminate INSTANCE
End it:      make cluster-down
TXT
