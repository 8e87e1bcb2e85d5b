// Package health finds out whether a node is well, and acts on that. It has no code of its own:
//   - probe has the one list of checks, and decides nothing
//   - newpod starts a pod, as the proof that the node can do new work
//   - readiness says whether the node is booting, ready, degraded or failed
//   - proof says whether a master's disk may go
//   - scaling reads what an operator has told an Auto Scaling group
//   - repair restarts units that hang, reboots the only master, and has failed or silent machines replaced
//   - condemned ends machines that are condemned and silent
//   - watchdog has the kernel reset a machine that hangs
//   - guard powers off an only master that no longer boots
//   - bulletin puts the node's state into the store
package health
