package directory

import (
	"maps"
	"slices"
	"strings"
)

// DownloadDirs are the directories that `rekindle mirror` fills. Version control leaves them out.
var DownloadDirs = []string{"cni-plugins", "containerd", "cri-tools", "ecr-credential-provider", "etcd-release", "images", "kubernetes", "runc"}

func isDownload(path string) bool {
	dir, _, _ := strings.Cut(path, "/")
	return slices.Contains(DownloadDirs, dir)
}

// IsCheckout reports whether the content lacks its programs, as a fresh checkout does.
func (c Content) IsCheckout() bool { return len(c.Below("kubernetes")) == 0 }

// WithDownloads returns the content as if it had the downloads among other files, which are digests by path. They cannot be read.
func (c Content) WithDownloads(others map[string]string) Content {
	c.Digests = maps.Clone(c.Digests)
	for path, sum := range others {
		if isDownload(path) {
			c.Digests[path] = sum
		}
	}
	return c
}
