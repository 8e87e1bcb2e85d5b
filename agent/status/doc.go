// Package status defines status.json and peers.json, and the Recorder through which the agent's parts report their state. Package display
// prints that state, and package metrics exports it.
//
// To add a reason, add it to package reasons. To add a field, add it to Status below with a comment for operators.
// `make golden` copies the comment's first paragraph to docs/reference/status.md.
//
// Its parts:
//   - reasons has the codes of failures and warnings, with their remedies
//   - progress has the timeline and the named waits
//   - display formats the status for people
//   - metrics exports it to Prometheus
package status
