// Package status shows operators how a cluster is. It has no code of its own:
//   - overview describes a cluster from its store
//   - timeline draws a boot
//   - support writes the archive for a bug report
package status
