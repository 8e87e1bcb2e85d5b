// Package registry serves the store's images to containerd, with the pull side of the OCI distribution specification.
//
// A name is looked up in three publications, and the first that has it decides:
//
//  1. the one that the node runs. So a tag moves in the node's turn, and moves back when the node does;
//  2. the one whose add-ons the masters apply;
//  3. the newest. So a new name can be pulled as soon as it is published.
//
// Any other name gets 404, and containerd asks the next mirror or the real registry. No byte is sent before its chunk is verified. Layers
// pass through a few buffers and never reach the agent's cache, since containerd keeps them.
//
// If a response breaks off, containerd asks once for the rest (core/remotes/docker/httpreadseeker.go), and waits 30 s for a header.
// The socket therefore stays open while the agent restarts, and an outage of the store only delays the body.
package registry
