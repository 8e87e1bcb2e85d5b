#!/usr/bin/env bash
# samepath.sh COMMAND...: runs a command in a copy of this tree, so that Go's test cache also serves a new clone.
#
# Go knows a file that a test has read by its absolute path, size and modification time. The copy always has the same path, and each file's
# time is a digest of its content. It lacks .git and what git ignores. It is mounted in a namespace of its own, so runs cannot disturb each
# other. A user who may not mount runs the command in the tree itself.
set -euo pipefail
cd "$(dirname "$0")/../../.."
copy=/var/tmp/rekindle-tree

if [ "${1:-}" != --inside ]; then
  [ -e .git ] && unshare --mount true 2>/dev/null || exec "$@"
  exec unshare --mount --propagation slave bash test/tools/tiers/samepath.sh --inside "$@"
fi
shift

mkdir -p "$copy"
mount -t tmpfs -o mode=755 tree "$copy"
{ git ls-files -z --cached --others --exclude-standard && git ls-files -z --deleted; } | sort -z | uniq -zu |
  tar -c --null --no-recursion -T - | tar -x -C "$copy"
cd "$copy"

# 48 bits of the digest make a time before 2004, with a fraction. git needs Perl, so the machine has it.
find . -type f -print0 | perl -0 -MDigest::SHA -MTime::HiRes=utime -ne 'chomp;
  $time = hex(substr(Digest::SHA->new(256)->addfile($_)->hexdigest, 0, 12)) / 2**18;
  utime($time, $time, $_) or die "$_: $!"'
find . ! -type f -exec touch -h -d @0 {} +
exec "$@"
