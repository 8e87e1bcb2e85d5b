#!/bin/sh
# site.sh OUT: builds the manual as a site with mdBook. The site and its search work from the disk, without a server or a network.
set -eu
command -v mdbook >/dev/null || { echo "mdbook is missing: micromamba create -p /opt/mdbook -c conda-forge mdbook" >&2 && exit 1; }
out=$(realpath -m "$1")
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R ../docs "$work/src"
sed 's|](docs/|](|g' ../CHANGELOG.md >"$work/src/CHANGELOG.md"
cp book.toml site.css "$work"

# The navigation is the manual's first page: parts, groups, and pages.
{
  echo '[The manual](README.md)'
  echo '[Changelog](CHANGELOG.md)'
  awk '/^## /  { indent = ""; print "\n" substr($0, 2) "\n" }
       /^### / { indent = "  "; print "- [" substr($0, 5) "]()" }
       /^- /   { print indent $0 }' ../docs/README.md
  sed -n 's|^\(- .*\)(\.\./|  \1(|p' ../docs/dev/decisions.md
} >"$work/src/SUMMARY.md"

mdbook build "$work" --dest-dir "$out"
echo "open $out/index.html"
