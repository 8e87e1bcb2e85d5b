// Package simulation has only tests. They run the real Follower, Reporter and Decider of whole clusters in virtual time.
//
// TestSimulation draws seeded stories of faults, and checks the invariants after every tick. The files herd_*_test.go tell single
// stories on a simpler cluster.
package simulation
