// Package move compares a cluster that another tool runs with the masters that a store would make, and says which step of the move is
// next. Observe reads; Compare and Assess are pure. docs/guides/move-in.md describes the steps.
//
// To compare one more thing, add it to Facts in observe.go and to the list in compare.go.
//
// Its parts:
//   - convert translates another tool's configuration
//   - kops reads kOps' state store
package move
