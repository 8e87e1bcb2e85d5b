package suite

// exceptions lists conformance tests that cannot run here, for reasons unrelated to the agent. test is a regular expression for the name.
var exceptions = []struct{ test, reason string }{
	{`Aggregator Should be able to support the 1\.17 Sample API Server`,
		"the image sample-apiserver is an API server of Kubernetes 1.33 with modules of its own, which are not built here"},
	{`read only busybox container should not write to root filesystem`,
		"it compares the shell's words with those of busybox 1.37, and the image has Debian's bash"},
}
