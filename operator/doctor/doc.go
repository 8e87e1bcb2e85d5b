// Package doctor tries what a cluster's configuration needs from AWS and from the network, and says what to change. Account looks at the
// bucket, the instances and their groups with the operator's permissions. Node tries one node's own permissions and connections.
//
// The only thing that it writes is one small object, by which it tests conditional writes.
//
// To add a check, write a function that returns Findings, call it from Account or Node, and add it to docs/reference/doctor.md.
//
// Package ports lists the traffic between nodes.
package doctor
