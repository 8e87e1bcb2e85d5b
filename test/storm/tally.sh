#!/usr/bin/env bash
# Counts the traits and the events of storms. Usage: tally.sh LOG...
set -euo pipefail
{
  grep -h ' the world is ' "$@" | sed 's/.* the world is //' | tr ' ' '\n' | sed 's/^/world /'
  grep -hEo ' [a-z0-9-]+ is (over|left out)(:|$)' "$@" | sed -E 's/^ (.*) is over:?/event \1/; s/^ (.*) is left out:?/left-out \1/'
} | sort | uniq -c | awk '{print $2 "/" $3, $1, "times"}'
