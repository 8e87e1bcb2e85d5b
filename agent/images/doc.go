// Package images imports container images from the cluster's store into containerd and keeps them there, so that a node can start its
// pods at any time without a registry.
//
// Each archive is imported once and its contents are recorded. An image that disappears is imported again. Images are pinned to protect
// them from the kubelet's garbage collection. When an archive leaves the store, its images are removed once no container uses them.
//
// Its parts:
//   - registry serves the store's images to containerd
//   - catalog says where a publication has them
//   - preload imports the images of add-ons
package images
