#!/usr/bin/env bash
# small.sh: runs each benchmark of the Makefile once, to show that it works. One that is not listed here runs at its full size.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit

declare -A small=(
  [boot]='--runs 1'
  [cold]='--runs 1 --first-read 5ms'
  [node]='--bench 1'
  [heal]='--deaths terminated'
  [images]='--bench 1 --image-mib 16'
  [join]='--nodes 50 --runs 1'
  [restore]='--size 32 --runs 1'
  [deltas]='--size 16 --rates 10'
  [backup]='--size 16 --runs 1 --quiet 2s --follow 6s'
  [rebuild]='--size 16 --runs 1'
  [gossip]='--nodes 20 --idle 10s'
  [fleet]='--nodes 100 --watch 5s'
  [cost]='--watch 20s'
  [rollout]='--minions 100'
  [status]='--minions 20'
  [desk]='--divisor 20'
  [history]='--span 1h'
  [failover]='--resets 1 --holes 1 --pairs 1 --connections 200'
)

failed=()
for name in $(sed -n 's/^bench-\([a-z]*\):.*## .*/\1/p' Makefile); do
  echo "== bench-$name, after $SECONDS s"
  figures=$(make --silent -o build "bench-$name" BENCHFLAGS="${small[$name]:-}") &&
    grep -E '^\S+ +-?[0-9.]+ ' <<<"$figures" || failed+=("bench-$name")
done
[ ${#failed[@]} -eq 0 ] || { echo "failed, or printed no figure: ${failed[*]}"; exit 1; }
