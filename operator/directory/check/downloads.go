package check

import (
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/internal/human"
	"rekindle/operator/mirror"
)

// staleDownloads compares the downloads with mirror.lock. After a pull they are those of the commit before.
func (c *checker) staleDownloads() {
	paths, err := mirror.Stale(c.Directory)
	if err != nil {
		c.add(Finding{Problem: config.Problem{File: c.Name, Message: err.Error()}})
	}
	for _, path := range paths {
		c.add(Finding{Problem: config.Problem{File: c.Place(path), Message: "is not the download that " + assets.MirrorLock + " names",
			Remedy: "run `" + human.Command("mirror", c.Name) + "`; to publish a file of your own, delete its entry from " + assets.MirrorLock}})
	}
}
