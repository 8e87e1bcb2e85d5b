package facts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"rekindle/agent/aws"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// serve fakes IMDSv2 under /latest and EC2 on all other paths.
func serve(t testing.TB, imds *memory, ec2Tags ...string) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, isIMDS := strings.CutPrefix(r.URL.Path, "/latest/")
		switch {
		case !isIMDS:
			describeTagsXML(w, r, ec2Tags)
		case r.Method == http.MethodPut && key == "api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", r.Header.Get("X-Aws-Ec2-Metadata-Token-Ttl-Seconds"))
			fmt.Fprint(w, "the-token")
		case r.Header.Get("X-Aws-Ec2-Metadata-Token") != "the-token":
			w.WriteHeader(http.StatusUnauthorized)
		default:
			data, err := imds.Get(r.Context(), key)
			if err != nil {
				w.WriteHeader(http.StatusNotFound)
				return
			}
			fmt.Fprintf(w, "%s", data)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

// describeTagsXML serves one tag per page.
func describeTagsXML(w http.ResponseWriter, r *http.Request, tags []string) {
	n, _ := strconv.Atoi(r.FormValue("NextToken")) // empty on the first page
	fmt.Fprint(w, `<DescribeTagsResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><tagSet>`)
	if n+1 < len(tags) {
		fmt.Fprintf(w, "<item><resourceId>%s</resourceId><key>%s</key><value>%s</value></item>",
			r.Form.Get("Filter.1.Value.1"), tags[n], tags[n+1])
	}
	fmt.Fprint(w, "</tagSet>")
	if n+3 < len(tags) {
		fmt.Fprintf(w, "<nextToken>%d</nextToken>", n+2)
	}
	fmt.Fprint(w, "</DescribeTagsResponse>")
}

// wire counts requests.
type wire struct{ requests atomic.Int64 }

func (w *wire) RoundTrip(r *http.Request) (*http.Response, error) {
	w.requests.Add(1)
	return http.DefaultTransport.RoundTrip(r)
}

// node returns Sources with real clients, as the agent builds them, and request counters for IMDS and for all other services.
func node(t testing.TB, server *httptest.Server) (sources Sources, toIMDS, toServices *wire) {
	toIMDS, toServices = &wire{}, &wire{}
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_CA_BUNDLE", "")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	imds := aws.NewIMDS(aws.IMDSOptions{Endpoint: server.URL, Transport: toIMDS})
	clients, err := aws.New(t.Context(), aws.Options{
		Region: "cn-north-1", IMDS: imds, Endpoints: map[string]string{"ec2": server.URL}, Transport: toServices,
	})
	if err != nil {
		t.Fatal(err)
	}
	return Sources{
		Metadata: NewMetadata(imds),
		EC2: func(context.Context, Instance) (ec2.DescribeTagsAPIClient, error) {
			return clients.EC2(), nil
		},
		Links:  &wires{interfaces: ens5(true, "10.20.17.9/20"), route: toENS5},
		System: tree("nitro"),
	}, toIMDS, toServices
}

func TestMinionMakesNoEC2Calls(t *testing.T) {
	imds := loadIMDS(t, "aws")
	sources, toIMDS, toServices := node(t, serve(t, imds))
	timeline := progress.NewTimeline("boot", time.Now())
	ctx := progress.WithTimeline(t.Context(), timeline)
	if _, err := sources.Metadata.UserData(ctx); err != nil {
		t.Fatal(err)
	}
	f, err := Gather(ctx, sources, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if f.Tags.Source != "imds" || f.Tags.Role != "minion" || f.Tags.Cluster != "prod.example" || f.Tags.All["Name"] != "a minion" {
		t.Errorf("%+v", f.Tags)
	}
	if f.Machine.ENI == nil || *f.Machine.ENI != (ENILimits{3, 10}) || f.Machine.DefaultRoute.Interface != "ens5" || len(f.Machine.Disks) != 3 {
		t.Errorf("%+v", f.Machine)
	}
	if imds, services := toIMDS.requests.Load(), toServices.requests.Load(); imds == 0 || imds > 26 || services != 0 {
		t.Errorf("%d requests to IMDS, %d to services", imds, services)
	}
	for _, key := range imds.seen {
		if n := imds.count(key); n != 1 {
			t.Errorf("%s was read %d times", key, n)
		}
	}
	var names []string
	for _, s := range timeline.Root.Steps {
		if s.End.IsZero() || s.Error != "" {
			t.Errorf("%+v", s)
		}
		names = append(names, s.Name)
	}
	slices.Sort(names)
	if got := strings.Join(names, ", "); got != "imds, imds: tags, machine, network, software" {
		t.Error(got)
	}
}

func TestMasterAsksEC2ForTags(t *testing.T) {
	sources, _, toServices := node(t, serve(t, loadIMDS(t, "aws-cn"),
		"KubernetesCluster", "prod", "kubernetes.io/cluster/prod", "owned", "k8s.io/role/control-plane", "1"))
	f, err := Gather(t.Context(), sources, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if f.Tags.Source != "ec2" || f.Tags.Role != "master" || f.Tags.Cluster != "prod" || len(f.Tags.All) != 3 {
		t.Errorf("%+v", f.Tags)
	}
	if n := toServices.requests.Load(); n != 3 {
		t.Errorf("%d requests for three pages", n)
	}
}

func TestFactsReproduceThemselves(t *testing.T) {
	sources, _, _ := node(t, serve(t, loadIMDS(t, "aws")))
	f, err := Gather(t.Context(), sources, Options{})
	if err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	var again Facts
	if err := json.Unmarshal(data, &again); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(f, again) {
		t.Errorf("%+v\nbecame\n%+v", f, again)
	}
}

func TestGatherNeedsMetadata(t *testing.T) {
	if _, err := Gather(t.Context(), Sources{}, Options{}); err == nil {
		t.Error("no error")
	}
}

func TestGatherWithoutNetwork(t *testing.T) {
	sources, _, _ := node(t, serve(t, loadIMDS(t, "aws")))
	sources.Links = nil
	f, err := Gather(t.Context(), sources, Options{})
	if err != nil || f.Machine.DefaultRoute != nil {
		t.Errorf("%+v, %v", f.Machine, err)
	}
}

func TestFirstFailureEndsGather(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		f, err := Gather(t.Context(), Sources{
			Metadata: NewMetadata(loadIMDS(t, "aws-cn")), Links: &wires{}, System: tree("nitro"),
		}, Options{NetworkTimeout: 20 * time.Second, RoleTimeout: time.Hour})
		wantReason(t, err, reasons.NetworkDown)
		if !reflect.DeepEqual(f, Facts{}) || time.Since(start) != 20*time.Second {
			t.Errorf("%+v after %s", f, time.Since(start))
		}
	})
}

func TestMetadataTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := Gather(t.Context(), Sources{Metadata: NewMetadata(stuckIMDS{}), System: tree("nitro")},
			Options{MetadataTimeout: 7 * time.Second})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 7*time.Second {
			t.Errorf("%v after %s", err, time.Since(start))
		}
	})
}

type stuckIMDS struct{}

func (stuckIMDS) Get(ctx context.Context, _ string) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// Facts are printed, sent in bug reports and stored with plans, so they must not contain secrets.
func TestFactsHoldNoSecrets(t *testing.T) {
	suspicious := regexp.MustCompile(`(?i)secret|password|token|credential|private_?key|userdata|accesskey`)
	var walk func(typ reflect.Type, path string)
	walk = func(typ reflect.Type, path string) {
		switch typ.Kind() {
		case reflect.Pointer, reflect.Map:
			walk(typ.Elem(), path)
		case reflect.Slice:
			if typ.Elem().Kind() == reflect.Uint8 {
				t.Errorf("%s can hold anything", path)
			}
			walk(typ.Elem(), path+"[]")
		case reflect.Struct:
			if !strings.HasPrefix(typ.PkgPath(), "rekindle") {
				return
			}
			for f := range typ.Fields() {
				if suspicious.MatchString(f.Name) {
					t.Errorf("%s.%s sounds like a secret", path, f.Name)
				}
				walk(f.Type, path+"."+f.Name)
			}
		case reflect.Interface:
			t.Errorf("%s can hold anything", path)
		}
	}
	walk(reflect.TypeFor[Facts](), "Facts")
}

func BenchmarkGather(b *testing.B) {
	data, err := os.ReadFile("testdata/imds/aws.json")
	if err != nil {
		b.Fatal(err)
	}
	imds := &memory{}
	if err := json.Unmarshal(data, &imds.values); err != nil {
		b.Fatal(err)
	}
	sources, _, _ := node(b, serve(b, imds))
	b.ReportAllocs()
	for b.Loop() {
		imds.seen = nil
		sources.Metadata = NewMetadata(sources.Metadata.imds)
		if _, err := Gather(b.Context(), sources, Options{}); err != nil {
			b.Fatal(err)
		}
	}
}
