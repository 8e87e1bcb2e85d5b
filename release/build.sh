#!/bin/sh
# build.sh OUT [PLATFORM...]: builds a release into an empty directory. A platform is like linux/amd64, or linux/amd64/fips. The same
# commit and the same Go give the same bytes.
set -eu
export LC_ALL=C CGO_ENABLED=0 GOFLAGS='-trimpath -buildvcs=false' GOFIPS140=off
umask 022
mkdir -p "$1"
out=$(cd "$1" && pwd)
shift
[ $# -gt 0 ] || set -- linux/amd64 linux/arm64 linux/amd64/fips linux/arm64/fips darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
cd "$(dirname "$0")/.."
[ -z "$(git status --porcelain)" ] || { echo "commit your changes first: a release is a commit" >&2 && exit 1; }
[ -z "$(ls -A "$out")" ] || { echo "$out is not empty: remove it, or name another directory" >&2 && exit 1; }

version=$(release/version.sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
compile() { go build -ldflags "-s -w -X main.version=$version" -o "$1" ./cmd/rekindle; }
compile "$work/completer"

for platform; do
  IFS=/ read -r os arch fips <<END
$platform
END
  package=rekindle${fips:+-fips}
  name=$package-$version-$os-$arch
  program=$work/$name/bin/rekindle$(GOOS=$os go env GOEXE)
  echo "building $name"
  (export GOOS="$os" GOARCH="$arch" GOFIPS140="${fips:+v1.0.0}" && compile "$program")

  # The archive has the layout of a clone, so the manual's commands work in both.
  git archive HEAD CHANGELOG.md CONTRIBUTING.md LICENSE README.md SECURITY.md docs examples packer release/version.sh systemd terraform |
    tar -x -C "$work/$name" --exclude='*.go'
  echo "$version" >"$work/$name/VERSION"
  release/notices.sh "$program" >"$work/$name/THIRD-PARTY-NOTICES"
  tar -cf "$out/$name.tar" -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$(git log -1 --format=%ct)" "$name"
  gzip -n "$out/$name.tar"

  go run github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 bin -json -std -noserial -notimestamp -version "v$version" \
    -output "$out/$name.cdx.json" "$program"
  [ "$os" != linux ] || PACKAGE=$package COMPLETER=$work/completer systemd/package/build.sh "$program" "$version" "$arch" "$out" >/dev/null
  rm -r "${work:?}/$name"
done

(cd "$out" && sha256sum -- * >"$work/sums" && tee SHA256SUMS <"$work/sums")
