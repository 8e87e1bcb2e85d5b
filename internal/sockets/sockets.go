// Package sockets has the listening sockets that outlive the agent's process, because systemd holds them too.
package sockets

import (
	"os"
	"sync"

	"github.com/coreos/go-systemd/v22/activation"
)

// passed can be read from the environment only once.
var passed = sync.OnceValue(activation.FilesWithNames)

// Passed returns the sockets that systemd has passed to this process under a name. Callers do not close them.
func Passed(name string) []*os.File { return passed()[name] }
