// Package volumes mounts the node's disks before anything reads from them. It finds EBS volumes by tag and attaches them. It writes units
// that prepare the disks (package disk) and mount them, even on a boot without network.
//
// Package disk formats a blank disk.
package volumes
