#!/bin/sh
# flags.sh DIR...: prints flags.txt from the --help of the Kubernetes programs in each DIR. Run it when a minor version is added.
set -eu
for dir in "$@"; do
  for component in kubelet kube-apiserver kube-controller-manager kube-scheduler kube-proxy; do
    "$dir/$component" --help 2>&1 | sed -nE "s/^ {2,6}(-[a-z], )?--([a-z0-9_-]+)( ([^ ]+))?.*/\2 $component \4/p"
  done
done | LC_ALL=C sort -u | awk '{key = $1 " " ($3 == "" ? "bool" : $3); of[key] = of[key] " " $2} END {for (key in of) print key of[key]}' | LC_ALL=C sort
