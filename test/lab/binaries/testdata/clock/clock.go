// Package main shifts the wall clock of the agent and of etcd, over which it is laid when they are built for a test.
package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// offset is what the process adds to the machine's wall clock, in seconds.
var offset int64

// install has the runtime ask shifted, in clock_amd64.s, instead of the kernel's clock.
func install()

// The node says by how much its clock is off. The agent runs in the node's root, and its units are told where that is.
func init() {
	readOffset()
	install()
	go func() {
		for range time.Tick(time.Second) {
			readOffset()
		}
	}()
}

func readOffset() {
	text, _ := os.ReadFile(filepath.Join(os.Getenv("REKINDLE_ROOT"), "etc/clock-offset"))
	offset, _ = strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // 0 without the file
}
