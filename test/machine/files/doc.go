// Package files tests a rule on machines with systemd: whatever file is published, the change can be taken back.
//
// A draw is one cluster, whose only node runs etcd and reaches AWS by names and TLS. The draw publishes damaged files, lets the node
// start again, and then takes the files back. Three things must hold:
//
//   - The undo or the correction arrives, and backups go on.
//   - etcd has every write that it has acknowledged.
//   - The node's tree equals the image, apart from what every node changes.
//
// The paths come from the image, from a trace of the agent's start, and from drawn.StartFiles. docs/dev/tests.md has the commands.
package files
