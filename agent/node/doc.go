// Package node holds the state that the agent's components share: the boot's inputs, the machine and the status.
//
// Its parts:
//   - peer describes the other nodes
//   - service gives the long-running parts one lifecycle
package node
