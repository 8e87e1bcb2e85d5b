/*
Package load reads a node's inputs, and makes its plan from them. Each source leads to the next:

	/etc/rekindle/*.yaml ──> IMDS ──> user-data ──> the store ──> cluster.yaml ──> tags and other facts ──> the role ──> the plan

A [Loader] loads any publication, for the agent or for a command on the node. A [Chooser] finds out which publication a boot takes.
Neither applies a plan: package machine does that.
*/
package load
