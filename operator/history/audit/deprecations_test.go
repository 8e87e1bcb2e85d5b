package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeprecationsNameEachUserOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMaster(t)
		if _, err := FindDeprecations(t.Context(), m.store, Span{m.begun.Add(-2 * time.Hour), m.begun.Add(-time.Hour)}); err == nil {
			t.Error("got no error without an audit log")
		}

		request := func(user, agent, resource, annotations string) string {
			time.Sleep(time.Second)
			m.append(record(fmt.Sprintf(`"user":{"username":%q},"userAgent":%q,"annotations":{%s},`+
				`"objectRef":{"resource":%q,"apiGroup":"resource.k8s.io","apiVersion":"v1beta1"}`, user, agent, annotations, resource)))
			return Stamp(time.Now())
		}
		const deprecated = `"k8s.io/deprecated":"true"`
		request("driver", "driver/v1", "resourceslices", deprecated+`,"k8s.io/removed-release":"1.38"`)
		last := request("driver", "driver/v1", "resourceslices", deprecated+`,"k8s.io/removed-release":"1.38"`)
		later := request("ann", "kubectl/v1.37.3", "deviceclasses", deprecated+`,"k8s.io/removed-release":"1.39"`)
		request("collector", "kube-controller-manager/v1.37.3 (linux/amd64)", "resourceslices", deprecated+`,"k8s.io/removed-release":"1.38"`)
		request("bob", "kubectl/v1.37.3", "resourceclaims", `"authorization.k8s.io/decision":"allow"`)
		time.Sleep(20 * time.Second)

		found, err := FindDeprecations(t.Context(), m.store, Span{m.begun, time.Now()})
		want := []string{
			"! driver used resource.k8s.io/v1beta1 resourceslices, last at " + last + "; Kubernetes 1.38 removes the API: upgrade that client first",
			"ann used resource.k8s.io/v1beta1 deviceclasses, last at " + later + "; the later Kubernetes 1.39 removes the API",
		}
		if got := found.Lines("1.38.0"); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v and\n%s\nwant\n%s", err, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}
