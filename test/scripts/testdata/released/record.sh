#!/bin/sh
# Records what a release promises, using that release's own source:
#
#   record.sh COMMIT names   replaces the list in internal/released/testdata: its verbs, flags, fields, ...
#   record.sh COMMIT data    writes COMMIT.tgz next to this script: a store and a master's disk
#
# It needs the git history; "data" also needs curl, and takes about two minutes. The
# list is the same on every run. The archive has new keys and times on every run.
set -eu
usage='usage: record.sh COMMIT names|data'
commit=${1:?$usage}
here=$(cd "$(dirname "$0")" && pwd)
top=$(git -C "$here" rev-parse --show-toplevel)

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/source" "$scratch/items"
git -C "$top" archive "$commit" | tar xf - -C "$scratch/source"
cd "$scratch/source"
export CGO_ENABLED=0 GOFLAGS="-trimpath -vet=off -buildvcs=false"

# names runs today's released_test.go files in the release's packages, so it needs a release with today's folders.
names() {
	tests=$(cd "$top" && find agent cmd roles -name released_test.go)
	tar cf - -C "$top" internal/released $tests | tar xf -

	REKINDLE_RECORD_RELEASE=$scratch/items go test -count=1 -run '^TestReleased' \
		$(find ./agent ./cmd ./roles -name 'released*_test.go' -exec dirname {} + | sort -u)
	rm -f "$top"/internal/released/testdata/*.txt
	{
		echo "# What release $commit has. Written by test/scripts/testdata/released/record.sh: do not edit."
		cat "$scratch"/items/* | LC_ALL=C sort -u
	} >"$top/internal/released/testdata/$commit.txt"
}

# data runs record.txtar as one of the release's own scripts.
data() {
	sed "s|@HERE@|$here|; s|@ARCHIVE@|$scratch/archive.tgz|" "$here/record.txtar" >test/scripts/record.txtar
	(cd test && go test -count=1 -run 'TestScripts/^record$' ./scripts)
	cp "$scratch/archive.tgz" "$here/$commit.tgz"
}

case ${2:-} in
names | data) "$2" ;;
*) echo "$usage" >&2 && exit 2 ;;
esac
