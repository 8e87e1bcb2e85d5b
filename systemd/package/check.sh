#!/bin/sh
# Checks every way to install the program: `go install` in a clone, the deb and the rpm. Each installed binary must do its main job, making
# a plan, in an empty directory. A clone in another directory must build byte-identical packages. Run it from the root of a clean checkout,
# after `make packages`.
set -eu
[ -z "$(git status --porcelain)" ] || { echo "commit your changes first: only what is committed is cloned"; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

clone="$work/a clone with a longer path"
git clone -q -c core.abbrev=9 "file://$PWD" "$clone"
make -s -C "$clone" packages >/dev/null
(cd "$clone/out/packages" && sha256sum -- *) >"$work/sums"
(cd out/packages && sha256sum --quiet -c "$work/sums")
echo "two builds, one digest:" && cat "$work/sums"

(cd "$clone" && CGO_ENABLED=0 GOBIN=$work/installed go install -buildvcs=true -trimpath -ldflags '-s -w' ./cmd/rekindle)
dpkg-deb -x "$clone"/out/packages/*.deb "$work/deb"
mkdir "$work/rpm" "$work/empty"
rpm2archive - <"$(echo "$clone"/out/packages/*.rpm)" | tar -xz -C "$work/rpm"
commit=$(git rev-parse --short=7 HEAD)
cat >"$work/cluster.yaml" <<END
cluster: prod.example
kubernetes: {version: 1.37.3}
join: {iamRoles: [prod-minion]}
END
facts=$PWD/agent/plan/testdata/master-aws/facts.json
for program in "$work/installed/rekindle" "$work/deb/usr/bin/rekindle" "$work/rpm/usr/bin/rekindle"; do
  said=$("$program" version)
  case $said in *"$commit"* | *"$(release/version.sh)"*) ;; *) echo "$program does not know its commit $commit: $said"; exit 1 ;; esac
  (cd "$work/empty" && env -i "$program" plan --config "$work/cluster.yaml" --facts "$facts" --role master) >"$work/plan"
  grep -q 'image: "*registry.k8s.io/kube-apiserver:v1.37.3' "$work/plan" || { echo "$program made no plan of a master"; exit 1; }
  echo "$said: $(wc -c <"$program") bytes, a plan of $(wc -l <"$work/plan") lines"
done
