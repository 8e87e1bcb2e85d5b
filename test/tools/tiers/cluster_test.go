package tiers

import "testing"

// sleeper starts a program that sleeps, and records it as the cluster's process.
const sleeper = `cp "$(command -v sleep)" out/cluster/run
"$program" 60 >/dev/null 2>&1 &
echo $! >out/cluster/run.pid
until [ "/proc/$!/exe" -ef "$program" ]; do sleep 0.01; done
`

func newClusterRepository(t *testing.T) repository {
	t.Helper()
	r := newRepository(t)
	r.write("out/cluster/kubectl", "")
	for _, script := range []string{"down.sh", "running.sh"} {
		r.write("test/machine/kubernetes/"+script, read(t, "../../machine/kubernetes/"+script))
	}
	return r
}

func TestClusterDownEndsTheCluster(t *testing.T) {
	newClusterRepository(t).want(0, "program=$PWD/out/cluster/run\n"+sleeper+
		`sh test/machine/kubernetes/down.sh; wait $!; echo "ended with $?"; test ! -e out/cluster/kubectl`,
		`^ended with 143$`) // SIGTERM
}

// After a reboot, another process can have the recorded ID.
func TestClusterDownSparesAnotherProcess(t *testing.T) {
	newClusterRepository(t).want(0, "program=$(command -v sleep)\n"+sleeper+
		`sh test/machine/kubernetes/down.sh; kill -KILL $!; wait $!; echo "ended with $?"; test ! -e out/cluster/run.pid`,
		`^no cluster runs$`, `^ended with 137$`) // SIGKILL
}
