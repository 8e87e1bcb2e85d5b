// Package apply makes the machine look like a plan. Applying twice changes nothing and reports nothing. State that changes between
// plans, such as routes and /etc/hosts, belongs to other packages: docs/dev/architecture.md lists them.
//
// An apply that cannot succeed should fail before it changes anything. It first checks the plan, reads secrets, fetches and verifies
// assets, issues certificates and prepares etcd. It then stages all files, takes the restart lock, and renames them together. Units come
// last. A record (record.go) tracks what was done, so the next apply completes one that was interrupted at any point.
//
// A failed apply never stops the next one: only what the plan has can fail an apply. What earlier plans have left is a warning.
//
// What an apply first replaces is kept as an original, and returns when the plan drops the path or the unit (originals.go,
// imageunits.go). A [Checkpoint] keeps what the operator's own paths had when the machine last worked, for [Engine.GoBack].
//
// Package refs reads the secrets that a plan only points to.
package apply
