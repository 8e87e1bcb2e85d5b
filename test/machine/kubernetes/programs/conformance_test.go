package main

// The conformance suite is built from this module: the import keeps its dependencies in go.mod.
import _ "k8s.io/kubernetes/test/e2e"
