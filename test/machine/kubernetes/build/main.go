// Command build builds Kubernetes, containerd and etcd unless they are cached, and prints the
// directory that has them. Tests that run one of these programs without a cluster use it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"

	"rekindle/test/machine/kubernetes/release"
)

func main() {
	controller := flag.Bool("cloud-controller", false, "also build the AWS cloud controller manager")
	versions := release.Default
	flag.StringVar(&versions.Kubernetes, "kubernetes", versions.Kubernetes, "the version of Kubernetes")
	flag.Parse()
	log.SetFlags(0)

	module, err := os.Getwd() // the Makefile runs it in the test module
	if err != nil {
		log.Fatal(err)
	}

	programs, err := release.Build(context.Background(), release.Cache, module, versions)
	if err == nil && *controller {
		_, _, err = programs.BuildCloudController(context.Background(), module)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(programs.Dir)
}
