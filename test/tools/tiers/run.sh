#!/usr/bin/env bash
# run.sh [--resume] [--shard I/N] TARGET...: runs make targets in order, prints a line for each, and goes on after a failure.
# Targets joined by + run side by side. A group may end with :MINUTES, by which shard.sh chooses the groups of a shard.
#
# Logs and results stay in out/results/COMMIT. --resume skips the targets that have passed on this
# commit, and those that have passed with the inputs that `make inputs-TARGET` digests.
# Delete out/results to repeat them. With uncommitted changes, all targets run.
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

# busy prints the seconds for which the machine's processors have worked, all added up.
busy() { awk '$1 == "cpu" {print int(($2 + $3 + $4 + $7 + $8) / 100)}' /proc/stat; }

# keyed prints the file that records a target's pass with today's inputs, or nothing if it depends on all files.
keyed() {
  local digest
  [ "$tested" != uncommitted ] && digest=$(make --no-print-directory "inputs-$1" 2>/dev/null) && [ -n "$digest" ] || return 0
  echo "out/results/by-inputs/$1-$digest${results#out/results/"$tested"}"
}

# run runs one target, unless it has passed. "-o build" keeps bin/rekindle as it is.
run() {
  local target=$1 start=$SECONDS before note= keyed
  if [ -f "$results/$target.passed" ]; then
    touch "$passes/$target"
    line "$target" passed "$(cat "$results/$target.passed")" ', in an earlier run'
    return
  fi

  keyed=$(keyed "$target")
  if $resume && [ -f "$keyed" ]; then
    touch "$passes/$target"
    cp "$keyed.log" "$results/$target.log"
    line "$target" passed "$(cat "$keyed")" ', earlier, with the same inputs'
    return
  fi
  [ -z "$keyed" ] || rm -f "$keyed"

  before=$(busy)
  if ! make --no-print-directory -o build "$target" >"$results/$target.log" 2>&1 </dev/null; then
    line "$target" FAILED $((SECONDS - start)) ", $(($(busy) - before)) s of processor time, see $results/$target.log"
    return
  fi

  touch "$passes/$target"
  if [ "$(commit)" = "$tested" ]; then
    echo $((SECONDS - start)) >"$results/$target.passed"
    [ -z "$keyed" ] || { install -D -m 644 "$results/$target.log" "$keyed.log" && cp "$results/$target.passed" "$keyed"; }
  else
    note=', but files have changed since the start: the next run repeats it'
  fi
  line "$target" passed $((SECONDS - start)) ", $(($(busy) - before)) s of processor time$note"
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

resume=false release=
if [ "${1:-}" = --resume ]; then
  resume=true release=yes
  shift
fi

if [ "${1:-}" = --shard ]; then
  [[ ${2:-} =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] && ((BASH_REMATCH[1] <= BASH_REMATCH[2])) || refuse "write a shard as in 1/4"
  shift 2
  mapfile -t groups < <(bash test/tools/tiers/shard.sh "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}" "$@")
  set -- "${groups[@]}"
fi
set -- "${@%:*}"

targets=()
for group in "$@"; do
  [[ $group =~ ^[a-z0-9+-]+$ ]] || refuse "$group: write TARGET or TARGET+TARGET"
  IFS=+ read -ra names <<<"$group"
  targets+=("${names[@]}")
done
[ ${#targets[@]} -gt 0 ] || refuse "usage: run.sh [--resume] [--shard I/N] TARGET..."
rules=$(MAKEFLAGS= make --print-data-base --question build 2>/dev/null)
for target in "${targets[@]}"; do
  grep -q "^$target:" <<<"$rules" || refuse "there is no target $target: make help-all lists them"
done

# The targets get the variables of make's command line, but none of its flags, such as --ignore-errors.
variables=$(sed -nE 's/(TARGETS|SHARD)=([^ \\]|\\.)*//g; s/^(.* )?-- +(.*[^ ]) *$/\2/p' <<<"${MAKEFLAGS:-}")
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

# Go's test cache serves the unit tests of the gate, because their code and files are its key. A release runs every test.
[ -z "$release" ] || export GOFLAGS="-count=1 ${GOFLAGS:-}"
export REKINDLE_AWS_CALLS=$PWD/$results/aws-calls.txt

make --no-print-directory build || exit 1
echo "running ${#targets[@]} targets; their logs are in $results"
trap stop INT TERM HUP
for group in "$@"; do
  started=()
  for target in ${group//+/ }; do
    launch "$target"
    started+=($!)
  done
  wait "${started[@]}"
done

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
