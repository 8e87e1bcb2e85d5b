#!/usr/bin/env bash
# inputs.sh PATH...: prints a digest of the committed files that a target depends on, and of Go's version.
# A directory with Go files also stands for all that its package and its tests import. The Makefile, the modules and these scripts always count.
set -euo pipefail
cd -P "$(dirname "$0")/../../.."

paths=("$@" Makefile test/tools/tiers/inputs.sh test/tools/tiers/run.sh)
for path in "$@"; do
  [ -e "$path" ] || { echo "inputs.sh: there is no $path" >&2; exit 1; }
  compgen -G "$path/*.go" >/dev/null || continue
  imported=$(go -C "$path" list -deps -test -tags "${TAGGED:-}" -f '{{with .Module}}{{if or .Main .Replace}}{{$.Dir}}{{end}}{{end}}' .)
  imported=$(grep -F "$PWD/" <<<"$imported" | sort -u)
  mapfile -t -O ${#paths[@]} paths <<<"$imported"
done

{ go version; git ls-files --stage -- "${paths[@]}" '*go.mod' '*go.sum'; } | sha256sum | cut -c1-16
