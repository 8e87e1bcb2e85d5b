package addresses

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// region fakes EC2 and the metadata service of instance i-1, whose interface is eni-1.
type region struct {
	mu    sync.Mutex
	tags  map[string]string // by address
	owner map[string]string // by address; an instance i-N has the interface eni-N
	loses int               // how many more races for an address i-1 loses
	fails string            // error code for every response
	late  bool              // the metadata service does not list a new address yet
	heard []string
}

// Get implements metadata.
func (r *region) Get(_ context.Context, key string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if key == "meta-data/network/interfaces/macs/02:01/interface-id" {
		return []byte("eni-1"), nil
	}
	for address, owner := range r.owner {
		if key == "meta-data/public-ipv4" && owner == "i-1" && !r.late {
			return []byte(address), nil
		}
	}
	return nil, aws.ErrNotFound
}

// RoundTrip implements http.RoundTripper, for EC2.
func (r *region) RoundTrip(q *http.Request) (*http.Response, error) {
	asked, err := io.ReadAll(q.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(asked))
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fails != "" {
		return awstest.Refusal(http.StatusForbidden, r.fails).RoundTrip(q)
	}
	if form.Get("Action") == "DescribeAddresses" {
		return (&awstest.Answer{Code: http.StatusOK, Body: r.describe(form.Get("Filter.1.Name"), form.Get("Filter.1.Value.1"))}).RoundTrip(q)
	}
	address := strings.TrimPrefix(form.Get("AllocationId"), "eipalloc-")
	r.heard = append(r.heard, address)
	if r.loses > 0 {
		r.loses--
		r.owner[address] = "i-9"
	}
	if form.Get("AllowReassociation") != "false" || r.owner[address] != "" {
		return awstest.Refusal(http.StatusBadRequest, "Resource.AlreadyAssociated").RoundTrip(q)
	}
	r.owner[address] = strings.Replace(form.Get("NetworkInterfaceId"), "eni-", "i-", 1)
	return (&awstest.Answer{Code: http.StatusOK, Body: "<AssociateAddressResponse><return>true</return></AssociateAddressResponse>"}).RoundTrip(q)
}

func (r *region) describe(filter, value string) string {
	var items strings.Builder
	for address, tag := range r.tags {
		owner := r.owner[address]
		if filter == "tag:use" && tag != value || filter == "network-interface-id" && strings.Replace(owner, "i-", "eni-", 1) != value {
			continue
		}
		fmt.Fprintf(&items, "<item><publicIp>%s</publicIp><allocationId>eipalloc-%[1]s</allocationId>", address)
		if owner != "" {
			fmt.Fprintf(&items, "<associationId>eipassoc-%s</associationId><instanceId>%s</instanceId>", address, owner)
		}
		items.WriteString("</item>")
	}
	return "<DescribeAddressesResponse><addressesSet>" + items.String() + "</addressesSet></DescribeAddressesResponse>"
}

// do runs change under the lock.
func (r *region) do(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// has returns the addresses of i-1.
func (r *region) has() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for address, owner := range r.owner {
		if owner == "i-1" {
			all = append(all, address)
		}
	}
	return strings.Join(all, " ")
}

// play runs story while i-1 looks for an address tagged use=ingress. Three addresses have that tag.
func play(t *testing.T, r *region, story func(*testing.T, *node.Base)) {
	t.Helper()
	r.tags = map[string]string{"192.0.2.1": "ingress", "192.0.2.2": "ingress", "192.0.2.3": "ingress", "192.0.2.4": "egress"}
	if r.owner == nil {
		r.owner = map[string]string{}
	}
	clients := awstest.Clients(t, r)
	synctest.Test(t, func(t *testing.T) {
		b := node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
		b.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", b.Logger)
		ctx, stop := context.WithCancel(t.Context())
		k := &reconciler{Base: b, clients: clients, metadata: r, self: facts.Instance{ID: "i-1", MAC: "02:01", PrivateIPv4: netip.MustParseAddr("10.0.0.1")}}
		b.Background.Go(func() { k.run(ctx, k.elasticIPs("use=ingress")) })
		story(t, b)
		stop()
		b.Background.Wait()
		if err := b.Recorder.Close(); err != nil {
			t.Error(err)
		}
	})
}

// pass advances the clock and waits until all goroutines are blocked.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// says returns the status warning about the address, and checks that it matches the wait's last attempt.
func says(t *testing.T, b *node.Base) string {
	t.Helper()
	s := b.Recorder.Snapshot()
	if len(s.Waits) == 0 && len(s.Warnings) == 0 {
		return ""
	}
	if len(s.Waits) != 1 || len(s.Warnings) != 1 || s.Warnings[0].Reason != reasons.ElasticIPMissing || s.Waits[0].Last != s.Warnings[0].Message {
		t.Fatalf("waits %+v, warnings %+v", s.Waits, s.Warnings)
	}
	return s.Warnings[0].Message + " (" + s.Warnings[0].Hint + ")"
}

// A node takes one address and keeps it. It takes another if the first is reassigned.
func TestTakesOne(t *testing.T) {
	r := &region{late: true}
	play(t, r, func(t *testing.T, b *node.Base) {
		pass(10 * time.Minute)
		first := r.has()
		if len(r.heard) != 1 || r.heard[0] != first || says(t, b) != "" {
			t.Errorf("asked for %q, has %q: %s", r.heard, first, says(t, b))
		}
		select {
		case <-b.Wake:
			t.Error("the plan is applied again before the metadata service lists the address")
		default:
		}
		r.do(func() { r.late = false })
		pass(time.Minute)
		select {
		case <-b.Wake:
		default:
			t.Error("the plan does not get the new address")
		}
		r.do(func() { r.owner[first] = "i-7" })
		pass(time.Minute)
		if second := r.has(); second == "" || second == first || r.owner[first] != "i-7" {
			t.Errorf("has %q after %q was moved: %v", second, first, r.owner)
		}
	})
}

// A node that loses a race tries the next address.
func TestLostRace(t *testing.T) {
	r := &region{loses: 2}
	play(t, r, func(t *testing.T, b *node.Base) {
		pass(time.Second)
		if len(r.heard) != 3 || r.has() != r.heard[2] || says(t, b) != "" {
			t.Errorf("asked for %q, has %q: %s", r.heard, r.has(), says(t, b))
		}
	})
}

// While no address is free, the node reports that and takes none from other instances. It soon takes one that is released.
func TestNoneFree(t *testing.T) {
	r := &region{owner: map[string]string{"192.0.2.1": "i-2", "192.0.2.2": "i-3", "192.0.2.3": "i-4"}}
	play(t, r, func(t *testing.T, b *node.Base) {
		pass(time.Hour)
		want := "elastic IP address: none of the 3 with the tag use=ingress is free (" + reasons.ElasticIPMissing.Hint() + ")"
		if got := says(t, b); got != want || len(r.heard) > 0 {
			t.Errorf("%s; asked for %q", got, r.heard)
		}
		r.do(func() { delete(r.owner, "192.0.2.2") })
		pass(40 * time.Second)
		if r.has() != "192.0.2.2" || says(t, b) != "" {
			t.Errorf("has %q: %s", r.has(), says(t, b))
		}
	})
}

// A manually assigned address is not replaced.
func TestGivenByHand(t *testing.T) {
	r := &region{owner: map[string]string{"192.0.2.4": "i-1"}}
	play(t, r, func(t *testing.T, b *node.Base) {
		pass(time.Hour)
		want := "elastic IP address: the node has 192.0.2.4, which does not have the tag (give it the tag, or disassociate it)"
		if got := says(t, b); got != want || r.has() != "192.0.2.4" || len(r.heard) > 0 {
			t.Errorf("%s; has %q", got, r.has())
		}
	})
}

// The status names the missing permission. A node that already has its address stays healthy when EC2 denies requests.
func TestDenied(t *testing.T) {
	r := &region{fails: "UnauthorizedOperation"}
	play(t, r, func(t *testing.T, b *node.Base) {
		pass(time.Minute)
		if got := says(t, b); !strings.HasSuffix(got, "(allow ec2:DescribeAddresses to the instance's role)") {
			t.Error(got)
		}
		r.do(func() { r.fails = "" })
		pass(time.Minute)
		had := r.has()
		r.do(func() { r.fails = "UnauthorizedOperation" })
		pass(time.Hour)
		if had == "" || r.has() != had || says(t, b) != "" {
			t.Errorf("had %q, has %q: %s", had, r.has(), says(t, b))
		}
	})
}
