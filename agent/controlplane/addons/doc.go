// Package addons applies a cluster's add-ons: the built-in ones, and each file or directory under
// addons/ in the store.
//
// One master at a time calls Round repeatedly. A round adds first, and deletes last:
//
//  1. It leaves out the add-ons that an operator has suspended (suspend.go).
//  2. It shows the changed objects to the API server in a dry run. One refusal stops the whole
//     add-on, before anything of it is changed (review.go).
//  3. It applies the other add-ons server-side, as field manager "rekindle" (apply.go), between
//     their Helm hooks (release.go).
//  4. It deletes the objects that are no longer in any file (prune.go), once the changed add-ons are
//     applied and their workloads are available (successor.go).
//
// A webhook or an admission policy can block each of these steps. If one does, the round corrects or
// removes it out of turn, and starts again (unblock.go).
//
// A ConfigMap holds the inventory. It is written before the objects, so an interrupted round leaves no
// untracked objects behind.
package addons
