// Package plan computes the desired state of the machine from Config, Role and Facts. It is pure: no I/O, no clock, and a
// linter rule (depguard) keeps it so. A Plan is data: it prints as YAML, diffs, and is golden-tested.
//
// The fields of Plan are the boot sequence, in order; apply walks them from top to bottom.
//
// Package encryption merges the API server's EncryptionConfiguration.
package plan
