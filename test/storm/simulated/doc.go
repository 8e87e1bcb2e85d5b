// Package simulated runs a storm on simulated nodes: `make storm SIMULATED=1`.
package simulated
