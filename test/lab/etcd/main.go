// Command etcd is the real etcd server at the version in go.mod, built so that the lab can publish it to a store for nodes to run. Member
// names are listed in the node's hosts file, so the process resolves them from the file under the node's root.
//
// The modules in v3.5 and v3.6 build the same files with those versions.
package main

import (
	"net"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

// rootEnv is the agent's host.RootEnv. Importing that would bring in the agent's version of etcd.
const rootEnv = "REKINDLE_ROOT"

func main() {
	if root := os.Getenv(rootEnv); root != "" {
		net.DefaultResolver = resolver(filepath.Join(root, "etc/hosts"))
	}
	etcdmain.Main(os.Args)
}
