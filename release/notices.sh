#!/bin/sh
# notices.sh PROGRAM: prints the licences and notices of Go, and of every module in the program, from the module cache.
set -eu
export LC_ALL=C
cache=$(go env GOMODCACHE)
modules=$(go version -m "$1" | awk '$1 == "dep" {print $2 "@" $3}')

# show NAME DIR DEPTH also finds the licences of code that a module has copied.
show() {
  files=$(cd "$2" && find . -maxdepth "$3" -type f ! -name '*.go' ! -path '*/testdata/*' \
    \( -iname 'licen[sc]e*' -o -iname 'unlicense*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \) | sort)
  [ -n "$files" ] || { echo "$1 has no licence in $2" >&2 && exit 1; }
  echo "$files" | while read -r file; do
    printf '\n======== %s: %s\n\n' "$1" "${file#./}"
    cat "$2/$file"
  done
}

echo "rekindle contains the following works, unchanged. \`go mod download MODULE@VERSION\` fetches the source of each."
show Go "$cache/$(echo "$modules" | grep '^golang.org/x/sys@')" 1 # the same texts; distributions move them out of GOROOT
for module in $modules; do
  show "$module" "$cache/$(echo "$module" | sed 's/[A-Z]/!\L&/g')" 9
done
