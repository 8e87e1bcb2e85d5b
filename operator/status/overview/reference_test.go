package overview

import (
	"flag"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"rekindle/agent/status"
	"rekindle/internal/doctest"
	"rekindle/operator/etcd/admin"
	rollouts "rekindle/operator/rollout/admin"
)

var update = flag.Bool("update", false, "write the generated parts of the manual")

const referencePage = "reference/cluster-status.md"

func TestKeyReference(t *testing.T) {
	keys := doctest.NewKeys(t)
	keys.Explained = map[reflect.Type]string{
		reflect.TypeFor[status.Warning]():   "[status.json](status.md#warnings)",
		reflect.TypeFor[status.Authority](): "[status.json](status.md#authorities)",
		reflect.TypeFor[status.EtcdDrill](): "[status.json](status.md#etcddrill)",
		reflect.TypeFor[admin.Reach]():      "",
	}
	for _, typ := range []reflect.Type{reflect.TypeFor[Overview](), reflect.TypeFor[rollouts.Past]()} {
		doctest.Generated(t, referencePage, typ.PkgPath()+"."+typ.Name(), keys.Describe(typ), *update)
	}
}

func TestManualHasTheExitCodes(t *testing.T) {
	for _, state := range []State{Healthy, Degraded, Down, Asleep} {
		row := fmt.Sprintf("| `%s` | %d |", state, state.ExitCode())
		if !strings.Contains(doctest.Read(t, referencePage), row) {
			t.Errorf("docs/%s lacks the row %s", referencePage, row)
		}
	}
}
