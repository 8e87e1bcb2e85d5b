#!/bin/sh
# kinds.sh VERSION...: prints kinds.txt from the discovery documents in Kubernetes' source. Run it when a minor version is added.
set -eu
cd /
for version in "$@"; do
  source=$(go mod download -json "k8s.io/kubernetes@v$version" | jq -r .Dir)
  jq -r --arg minor "$(echo "$version" | cut -d. -f2)" '.groupVersion + "/" + .resources[]?.kind + " " + $minor' "$source"/api/discovery/api*__v*.json
done | LC_ALL=C sort -u | awk '{of[$1] = of[$1] " " $2} END {for (kind in of) print kind of[kind]}' | LC_ALL=C sort
