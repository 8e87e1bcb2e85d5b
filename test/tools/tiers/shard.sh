#!/usr/bin/env bash
# shard.sh I N GROUP[:MINUTES]...: prints the groups of the Ith of N shards, in their order. The longest group goes first, and each goes to the
# shard that has the fewest minutes so far.
#
# Groups without minutes stay with the next group that has some, and share those. Without such a group, each counts as one minute.
# No shard has test-rights, which needs all the others.
set -euo pipefail
shard=$1 shards=$2
shift 2

minutes=() parts=() waiting=()
for group in "$@"; do
  [ "$group" = test-rights ] || waiting+=("$group")
  [[ $group =~ :~?([0-9]+)$ ]] || continue
  minutes+=("${BASH_REMATCH[1]}") parts+=("${waiting[*]}") waiting=()
done
for group in "${waiting[@]}"; do
  minutes+=(1) parts+=("$group")
done

for i in "${!parts[@]}"; do echo "${minutes[i]} $i ${parts[i]}"; done | sort -k1,1nr -k2,2n |
  awk -v shard="$shard" -v shards="$shards" '{
    least = 1
    for (s = 2; s <= shards; s++) if (sum[s] + 0 < sum[least] + 0) least = s
    sum[least] += $1
    if (least == shard) print
  }' | sort -k2,2n | cut -d' ' -f3- | tr ' ' '\n'
