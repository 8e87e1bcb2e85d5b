package addresses

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/facts"
	"rekindle/agent/node"
)

// A node attaches a free interface at a free device index, and tries the next if it loses a race. It attaches only one, even though EC2
// still lists that interface as free for a while.
func TestAttach(t *testing.T) {
	owners := map[string]string{"eni-pods": "i-1/1", "eni-a": "", "eni-b": "", "eni-c": "", "eni-d": "i-2/1"}
	attached, late := 0, ""
	answer := &awstest.Answer{Code: http.StatusOK}
	clients := awstest.Clients(t, roundTrip(func(q *http.Request) (*http.Response, error) {
		asked, err := io.ReadAll(q.Body)
		if err != nil {
			return nil, err
		}
		form, err := url.ParseQuery(string(asked))
		if err != nil {
			return nil, err
		}
		if id := form.Get("NetworkInterfaceId"); form.Get("Action") == "AttachNetworkInterface" {
			if attached++; attached == 1 { // another node is faster
				owners[id] = "i-3/1"
				return awstest.Refusal(http.StatusBadRequest, "InvalidNetworkInterface.InUse").RoundTrip(q)
			}
			late, owners[id] = id, form.Get("InstanceId")+"/"+form.Get("DeviceIndex")
		}
		var items strings.Builder
		for id, owner := range owners {
			instance, index, _ := strings.Cut(owner, "/")
			tagged := form.Get("Filter.1.Name") == "tag:use" && form.Get("Filter.2.Value.1") == "zone-a" && id != "eni-pods"
			if !tagged && (form.Get("Filter.1.Name") != "attachment.instance-id" || form.Get("Filter.1.Value.1") != instance) {
				continue
			}
			fmt.Fprintf(&items, "<item><networkInterfaceId>%s</networkInterfaceId>", id)
			if owner == "" || id == late {
				items.WriteString("<status>available</status></item>")
			} else {
				fmt.Fprintf(&items, "<status>in-use</status><attachment><instanceId>%s</instanceId><deviceIndex>%s</deviceIndex></attachment></item>", instance, index)
			}
		}
		answer.Body = "<Response><networkInterfaceSet>" + items.String() + "</networkInterfaceSet></Response>"
		return answer.RoundTrip(q)
	}))
	k := &reconciler{Base: node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false), clients: clients, self: facts.Instance{ID: "i-1", Zone: "zone-a"}}
	p := k.networkInterfaces("use=master")
	for range 2 {
		if err := k.reconcile(t.Context(), p); err == nil || !p.has {
			t.Errorf("has one: %t; error %v, want that it is being attached", p.has, err)
		}
	}
	late = ""
	if err := k.reconcile(t.Context(), p); err != nil || !p.has {
		t.Errorf("has one: %t; error %v", p.has, err)
	}
	if all := owners["eni-a"] + owners["eni-b"] + owners["eni-c"]; attached != 2 || !strings.Contains(all, "i-1/2") {
		t.Errorf("%d attempts: %v", attached, owners)
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(q *http.Request) (*http.Response, error) { return f(q) }
