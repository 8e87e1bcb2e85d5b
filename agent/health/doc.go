// Package health checks a node, and repairs or replaces it. The code is in the packages below:
//   - probe has the one list of checks, and decides nothing
//   - newpod starts a pod, as the proof that the node can do new work
//   - readiness says whether the node is booting, ready, degraded or failed
//   - proof says whether a master's disk may go
//   - scaling reads an Auto Scaling group's settings
//   - repair restarts units that hang, reboots the only master, and has failed or silent machines replaced
//   - condemned speeds up the termination of a machine that AWS is already removing, if it no longer answers
//   - watchdog has the kernel reset a machine that hangs
//   - guard powers off an only master that no longer boots
//   - bulletin puts the node's state into the store
package health
