#!/usr/bin/env bash
# run.sh [--resume] TARGET...: runs make targets in order, prints a line for each, and goes on after a failure.
# Targets joined by + run side by side. idle:TARGET runs beside all later ones, at the lowest priority.
#
# Logs and results stay in out/results/COMMIT. --resume skips the targets that have passed on this
# commit; delete that directory to repeat them. With uncommitted changes, all targets run.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit

refuse() {
  echo "$1" >&2
  exit 2
}

# commit prints the commit that is checked out, or "uncommitted" if the files differ from it.
commit() {
  local changes
  changes=$(git status --porcelain 2>/dev/null) && [ -z "$changes" ] && git rev-parse --short=12 HEAD || echo uncommitted
}

line() { printf '%-18s %-6s %5d s%s\n' "$@"; }

# run runs one target with a niceness, unless it has passed. "-o build" keeps bin/rekindle as it is.
run() {
  local target=$1 niceness=$2 start=$SECONDS note=
  if [ -f "$results/$target.passed" ]; then
    touch "$passes/$target"
    line "$target" passed "$(cat "$results/$target.passed")" ', in an earlier run'
    return
  fi

  if ! nice -n "$niceness" make --no-print-directory -o build "$target" >"$results/$target.log" 2>&1 </dev/null; then
    line "$target" FAILED $((SECONDS - start)) ", see $results/$target.log"
    return
  fi

  touch "$passes/$target"
  if [ "$(commit)" = "$tested" ]; then
    echo $((SECONDS - start)) >"$results/$target.passed"
  else
    note=', but files have changed since the start: the next run repeats it'
  fi
  line "$target" passed $((SECONDS - start)) "$note"
}

# launch runs a target in a process group of its own, so that stop can end all that it starts.
launch() {
  set -m
  run "$@" &
  set +m
}

stop() {
  for group in $(jobs -p); do
    kill -- "-$group" 2>/dev/null
  done
  exit 130
}

resume=false
if [ "${1:-}" = --resume ]; then
  resume=true
  shift
fi

targets=()
for group in "$@"; do
  [[ $group =~ ^(idle:[a-z0-9-]+|[a-z0-9+-]+)$ ]] || refuse "$group: write TARGET, TARGET+TARGET or idle:TARGET"
  IFS=+ read -ra names <<<"${group#idle:}"
  targets+=("${names[@]}")
done
[ ${#targets[@]} -gt 0 ] || refuse "usage: run.sh [--resume] TARGET..."
for target in "${targets[@]}"; do
  grep -q "^$target:" Makefile || refuse "there is no target $target: make help-all lists them"
done

# The targets get the variables of make's command line, but none of its flags, such as --ignore-errors.
variables=$(sed -nE 's/TARGETS=([^ \\]|\\.)*//; s/^(.* )?-- +(.*[^ ]) *$/\2/p' <<<"${MAKEFLAGS:-}")
export MAKEFLAGS=${variables:+-- $variables} MFLAGS=

# Variables can narrow a test, and other users than root skip some. Their results are kept apart.
tested=$(commit)
results=out/results/$tested
[ "$EUID" = 0 ] || results+=-user
[ -z "$variables" ] || results+=-$(cksum <<<"$variables" | cut -d' ' -f1)
mkdir -p "$results" || exit
if [ "$tested" = uncommitted ]; then
  resume=false
  rm -f "$results/aws-calls.txt"
fi
for target in "${targets[@]}"; do
  $resume || rm -f "$results/$target.passed"
done

# A target has failed unless it has a file here. Other runs and make clean cannot change these files.
passes=$(mktemp -d) || exit
trap 'rm -rf "$passes"' EXIT

# A result must come from this commit: not from Go's test cache, nor from older tests' AWS calls.
export GOFLAGS="-count=1 ${GOFLAGS:-}"
export REKINDLE_AWS_CALLS=$PWD/$results/aws-calls.txt

make --no-print-directory build || exit 1
echo "running ${#targets[@]} targets; their logs are in $results"
trap stop INT TERM HUP
for group in "$@"; do
  if [[ $group = idle:* ]]; then
    launch "${group#idle:}" 19
    continue
  fi

  started=()
  for target in ${group//+/ }; do
    launch "$target" 0
    started+=($!)
  done
  wait "${started[@]}"
done
wait

failed=()
for target in "${targets[@]}"; do
  [ ! -f "$passes/$target" ] || continue
  failed+=("$target")
  printf '\n=== the end of %s\n' "$results/$target.log"
  tail -n 100 "$results/$target.log"
done

# A test that could not run for this user, or on this kernel, is named.
for target in "${targets[@]}"; do
  sed -n "s/^=== SKIP: \(.*\) (.*/skipped in $target: \1/p" "$results/$target.log"
done

printf '\n%d min %d s in all\n' $((SECONDS / 60)) $((SECONDS % 60))
[ ${#failed[@]} -eq 0 ] || echo "failed: ${failed[*]}"
echo "$((${#targets[@]} - ${#failed[@]})) passed, ${#failed[@]} failed"
[ ${#failed[@]} -eq 0 ]
