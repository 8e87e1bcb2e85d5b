#!/bin/sh
# versions.sh VERSION...: prints versions.txt from the groups that Kubernetes' source registers. Run it when a minor version is added.
set -eu
cd /
for version in "$@"; do
  source=$(go mod download -json "k8s.io/kubernetes@v$version" | jq -r '.Zip // error' | sed -E 's,cache/download/(.*)/@v/(.*)\.zip,\1@\2,')
  {
    for install in "$source"/pkg/apis/*/install/install.go; do
      group=$(sed -nE 's/.*GroupName += "(.*)"/\1/p' "${install%/install/*}/register.go")
      [ -z "$group" ] || sed -nE "s,.*pkg/apis/[a-z]+/(v[0-9a-z]+)\",$group/\1,p" "$install"
    done
    printf '%s\n' apiextensions.k8s.io/v1 apiextensions.k8s.io/v1beta1 apiregistration.k8s.io/v1 apiregistration.k8s.io/v1beta1
  } | sed "s/$/ $(echo "$version" | cut -d. -f2)/"
done | LC_ALL=C sort -u | awk '{of[$1] = of[$1] " " $2} END {for (name in of) print name of[name]}' | LC_ALL=C sort
