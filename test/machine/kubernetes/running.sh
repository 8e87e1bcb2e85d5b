# running sets pid, and succeeds if the cluster in $out runs. After a reboot, run.pid can name another process.
running() {
  pid=$(cat "$out/run.pid" 2>/dev/null) || return 1
  program=$(cut -d '' -f1 "/proc/$pid/cmdline" 2>/dev/null) || return 1
  [ "$program" -ef "$out/run" ]
}
