// Package directory reads the directory that describes a cluster as `rekindle publish` uploads it: without private keys and version
// control, and with its charts and kustomizations rendered.
//
// Its parts:
//   - starter writes a new one
//   - offline plans its nodes from files
//   - check checks it as a whole, with lint and served
//   - preview says what publishing it would change
//   - repository finds what clusters share, and the commit
//   - imageref finds its images, and layout keeps them
package directory
