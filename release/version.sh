#!/bin/sh
# Prints the version of this tree. VERSION has the last release, whose commit has the tag v0.2.0. Any other commit adds its time and its
# hash, as in 0.2.0+20270102024134.g25ecac26f1d0, and so sorts above all earlier ones for dpkg and rpm.
set -eu
cd "$(dirname "$0")/.."
version=$(tr -d ' \r\n' <VERSION)

if [ -e .git ] && commit=$(TZ=UTC0 git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd.g%H 2>/dev/null); then
  [ -n "$(git tag --points-at HEAD "v$version")" ] || version=$version+$(echo "$commit" | cut -c1-28)
  [ -z "$(git status --porcelain --untracked-files=no)" ] || version=$version-dirty
fi
echo "$version"
