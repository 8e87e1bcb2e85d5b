#!/bin/sh
# fresh.sh COMMAND...: runs a command with the PATH of a fresh Debian machine that has what the
# README asks for: the essential packages, Go, make, git and gcc.
set -eu
bin=$(mktemp -d)
trap 'rm -rf "$bin"' EXIT

essential=$(dpkg-query --show --showformat '${Essential} ${Package}\n' | sed -n 's/^yes //p')
# shellcheck disable=SC2086 # one word a package
dpkg-query --listfiles $essential | grep -E '^(/usr)?/s?bin/[^/]+$' | xargs -d '\n' ln -sf -t "$bin"

# Every Debian has an awk, and gcc calls the assembler and the linker.
for program in go make git gcc as ld awk; do
  ln -sf "$(command -v "$program")" "$bin/$program"
done

PATH=$bin "$@"
