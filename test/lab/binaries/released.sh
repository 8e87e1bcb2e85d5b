#!/usr/bin/env bash
# released.sh COMMIT: builds that commit's agent unless out/programs has it, and prints its path.
set -euo pipefail
cd "$(dirname "$0")/../../.."
commit=$(git rev-parse --quiet --verify --short=12 "$1^{commit}") || { echo "this clone has no commit $1: check the name, or run git fetch --unshallow" >&2; exit 1; }
agent=$PWD/out/programs/rekindle-$commit

mkdir -p out/programs
exec 3>"$agent.lock"
flock 3
if [ ! -x "$agent" ]; then
  source=$(mktemp -d)
  trap 'rm -rf "$source"' EXIT
  git archive "$commit" | tar xf - -C "$source"
  CGO_ENABLED=0 go -C "$source" build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=$commit" -o "$agent" ./cmd/rekindle
fi
echo "$agent"
