package store

import (
	"errors"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/store"
	"rekindle/operator/prune"
)

// In a versioned bucket a prune destroys nothing, and needs no permission on versions.
func TestPruneLeavesVersions(t *testing.T) {
	skipIfShort(t)
	p := newPlace(t, versioned)
	publish := func(text string) assets.Result {
		result, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: tree(t, map[string]string{"a": text}), Target: p.open("p")})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	publish("old")
	publish("new")

	actions := []string{"s3:GetObject", "s3:PutObject", "s3:DeleteObject"}
	for n := 1; n < len(actions); n++ {
		done, err := prune.Run(t.Context(), p.role("p", actions[:n]...), prune.Retention{})
		if !errors.Is(err, store.ErrDenied) || len(done.Remove) > 0 {
			t.Errorf("with %v: removed %v, %v; want a denial", actions[:n], done.Remove, err)
		}
	}
	done, err := prune.Run(t.Context(), p.role("p", actions...), prune.Retention{})
	if err != nil || len(done.Remove) != 1 {
		t.Fatalf("removed %v, %v; want one object", done.Remove, err)
	}
	if versions, markers := p.versions("p/" + done.Remove[0].Key); versions != 1 || markers != 1 {
		t.Errorf("%d versions and %d delete markers, want one of each", versions, markers)
	}
	if got := publish("old").Uploaded; got != 1 {
		t.Errorf("uploaded %d objects over the marker, want 1", got)
	}
}

// archive makes objects answer as archived ones do, until they are written again. names are the ends of their keys.
func archive(header, value string, names []string) fault {
	var archived sync.Map
	for _, name := range names {
		archived.Store(path.Base(name), true)
	}
	return func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
		_, is := archived.Load(path.Base(r.URL.Path))
		if is && r.Method == http.MethodGet {
			return refuse(http.StatusForbidden, "InvalidObjectState"), nil
		}

		response := serve()
		if is && r.Method == http.MethodHead {
			response.Header.Set(header, value)
		}
		if r.Method == http.MethodPut && response.StatusCode == http.StatusOK {
			archived.Delete(path.Base(r.URL.Path))
		}
		return response, nil
	}
}

func TestPublishRepairsArchivedObjects(t *testing.T) {
	p := newPlace(t, plain)
	public, secret := newKey(t)
	files := map[string]string{"a": "one", "cluster.yaml": "cluster: one\n"}
	for _, c := range []struct{ below, header, value string }{
		{"objects/", "X-Amz-Storage-Class", "GLACIER"},
		{"objects/", "X-Amz-Archive-Status", "ARCHIVE_ACCESS"},
		{"", "X-Amz-Storage-Class", "DEEP_ARCHIVE"},
	} {
		p.onFakeClock(t, func(t *testing.T, i *interceptor) {
			i.publish(secret, files)
			keys, err := i.open().List(t.Context(), c.below, 0)
			if err != nil {
				t.Fatal(err)
			}
			i.fault = archive(c.header, c.value, keys)
			auditor := storecheck.Auditor{Store: i.open(), Settings: storecheck.Settings{PublicKeys: []string{public}}}
			if r := auditor.Check(t.Context()); !strings.HasSuffix(strings.Join(r.Faults, ""), "is archived") {
				t.Errorf("%v: the check finds %+v", c, r)
			}

			result, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: tree(t, files), Target: i.open(), Key: secret})
			if err != nil || result.Uploaded != len(files) {
				t.Fatalf("%v: got %+v, %v; want both files uploaded", c, result, err)
			}
			if r := auditor.Check(t.Context()); len(r.Faults) > 0 || r.Unknown != nil {
				t.Errorf("%v: after the repair the check finds %+v", c, r)
			}
			i.delivers(assets.Options{PublicKey: public}, files)
		})
	}
}
