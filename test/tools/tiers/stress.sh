#!/usr/bin/env bash
# stress.sh DIRECTORY [REGEXP]: repeats a package's tests 50 times beside one busy loop for each core, and stops at the first failure.
set -euo pipefail
cd "$(dirname "$0")/../../.."
[ -d "${1:-}" ] || { echo "name a package's directory, as in: make stress PKG=agent/etcd/peers ONLY=TestRollCall" >&2; exit 2; }
cd "$1"
go test -run '^$' . >/dev/null # compiles before the load begins

trap 'kill $(jobs -p)' EXIT
for _ in $(seq "$(nproc)"); do
  while :; do :; done &
done
go test -count=50 -failfast -timeout 0 -run "${2:-.}" .
