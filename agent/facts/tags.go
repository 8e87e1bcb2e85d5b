package facts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/aws"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// The tags that the agent reads. The rekindle: tags have no slash, so IMDS can serve them. The others support existing clusters.
const (
	TagCluster       = "rekindle:cluster"
	TagRole          = "rekindle:role"
	tagLegacyCluster = "KubernetesCluster"
	tagClusterPrefix = "kubernetes.io/cluster/" // + cluster, = owned or shared
	tagRolePrefix    = "k8s.io/role/"           // + master, control-plane or node; the value is 1 or anything true
)

// TagPool tells the masters the pool that the instance's user-data names.
const TagPool = "rekindle:pool"

// TagTrial marks an instance that tries a new AMI. Its value is the length of the soak, such as 5m.
const TagTrial = "rekindle:trial"

// roleOfTag translates the last part of k8s.io/role/*.
var roleOfTag = map[string]string{"master": "master", "control-plane": "master", "node": "minion"}

// claim is the cluster or role that one tag names.
type claim struct{ tag, value string }

// ParseTags returns the cluster and role that the tags name, or "" for either if none does. Conflicting tags are an error, because a node
// must not guess.
func ParseTags(tags map[string]string) (cluster, role string, err error) {
	var clusters, roles []claim
	for key, value := range tags {
		switch {
		case value == "" && !strings.HasPrefix(key, tagRolePrefix):
			// An empty value comes from an unset template variable. Ignore it.
		case key == TagCluster, key == tagLegacyCluster:
			clusters = append(clusters, claim{key, value})
		case key == TagRole:
			roles = append(roles, claim{key, value})
		case strings.HasPrefix(key, tagClusterPrefix):
			if value == "owned" || value == "shared" {
				clusters = append(clusters, claim{key, strings.TrimPrefix(key, tagClusterPrefix)})
			}
		case strings.HasPrefix(key, tagRolePrefix):
			if known := roleOfTag[strings.TrimPrefix(key, tagRolePrefix)]; known != "" && value != "0" && value != "false" {
				roles = append(roles, claim{key, known})
			}
		}
	}
	cluster, clusterErr := resolveClaims("cluster", clusters)
	role, roleErr := resolveClaims("role", roles)
	if err := cmp.Or(clusterErr, roleErr); err != nil {
		return "", "", err
	}
	return cluster, role, nil
}

// resolveClaims returns the value that all claims agree on. As an exception, rekindle:role may refine k8s.io/role/node, because
// existing clusters also tag their load balancers as nodes.
func resolveClaims(what string, claims []claim) (string, error) {
	slices.SortFunc(claims, func(a, b claim) int { return strings.Compare(b.tag, a.tag) }) // rekindle: before k8s.io
	if len(claims) == 0 {
		return "", nil
	}
	first := claims[0]
	for _, c := range claims[1:] {
		if c.value == first.value {
			continue
		}
		if first.tag == TagRole && c.tag == tagRolePrefix+"node" && first.value != "master" {
			continue
		}
		return "", reasons.Fail(reasons.RoleUnknown, "remove the tag that is wrong, from the instance and from its "+
			"Auto Scaling group or launch template", fmt.Errorf("tags: conflicting values for the %s: %s says %q, %s says %q",
			what, first.tag, first.value, c.tag, c.value))
	}
	return first.value, nil
}

const (
	tagTimeout    = 5 * time.Minute        // default of Options.RoleTimeout
	tagMinPause   = 300 * time.Millisecond // between polls
	tagMaxPause   = 4 * time.Second
	deniedTimeout = 30 * time.Second // a policy attached at launch takes time to propagate; a longer denial is an error
)

// tagReader finds the tags of one instance: in IMDS when it serves them, else in EC2.
type tagReader struct {
	metadata *Metadata
	ec2      func(context.Context) (ec2.DescribeTagsAPIClient, error) // nil: IMDS only
	instance string
	// needCluster and needRole are true if the configuration lacks the value.
	needCluster, needRole bool
	timeout               time.Duration
	log                   *slog.Logger

	client ec2.DescribeTagsAPIClient // created on first use
	denied time.Time                 // when EC2 started denying requests
}

// read waits for the required tags: Auto Scaling and CloudFormation add tags after the launch.
//
// If both cluster and role are configured, it returns the tags in IMDS without waiting or querying EC2.
func (r *tagReader) read(ctx context.Context) (Tags, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	start, pause, endWait := time.Now(), tagMinPause, func() {}
	defer func() { endWait() }()
	var tags Tags
	var err error
	for first := true; ; first = false {
		asked := time.Now()
		answer, failure := r.poll(ctx)
		// A request that the deadline cut short says nothing about the network, so the answer before it stands.
		if cutShort := failure != nil && ctx.Err() != nil && time.Since(asked) < tagMaxPause; first || !cutShort {
			tags, err = answer, failure
		}
		if err == nil && r.hasRequired(tags) {
			return tags, nil
		}
		if final, ok := errors.AsType[*reasons.Error](err); ok && final.Reason == reasons.RoleUnknown {
			return Tags{}, err // the tags contradict each other
		}
		if r.deniedFor(err) > deniedTimeout {
			return Tags{}, err
		}
		if first {
			endWait = progress.Waiting(ctx, "tags: "+r.wanted(), "a tag of "+r.instance+" that names it")
			r.log.Info("waiting for tags", "instance", r.instance, "wanted", r.wanted(), "source", tags.Source, "err", err)
		}
		switch cause := sleep.About(ctx, pause); {
		case errors.Is(ctx.Err(), context.Canceled):
			return Tags{}, fmt.Errorf("tags: %w", cause)
		case cause != nil:
			return Tags{}, r.timeoutError(tags, err, time.Since(start))
		}
		pause = min(pause*3/2, tagMaxPause)
	}
}

// poll reads the tags once. If IMDS serves tags they are authoritative, since EC2 has no others: the node never queries EC2, however
// long the tags lag.
func (r *tagReader) poll(ctx context.Context) (Tags, error) {
	all, enabled, err := r.fromIMDS(ctx)
	if err != nil {
		return Tags{}, err
	}
	tags := Tags{Source: "imds", All: all}
	if !enabled {
		if r.ec2 == nil || !r.needCluster && !r.needRole {
			return Tags{}, nil
		}
		if tags.All, err = r.fromEC2(ctx); err != nil {
			return Tags{}, err
		}
		tags.Source = "ec2"
	}
	tags.Cluster, tags.Role, err = ParseTags(tags.All)
	return tags, err
}

func (r *tagReader) fromIMDS(ctx context.Context) (all map[string]string, enabled bool, err error) {
	ctx, step := progress.Step(ctx, "imds: tags")
	defer func() { step.Done(err) }()
	return r.metadata.Tags(ctx)
}

func (r *tagReader) fromEC2(ctx context.Context) (all map[string]string, err error) {
	ctx, step := progress.Step(ctx, "ec2: tags")
	defer func() { step.Done(err) }()
	if r.client == nil {
		if r.client, err = r.ec2(ctx); err != nil {
			return nil, err
		}
	}
	return describeTags(ctx, r.client, r.instance)
}

func (r *tagReader) hasRequired(t Tags) bool {
	return (!r.needCluster || t.Cluster != "") && (!r.needRole || t.Role != "")
}

// deniedFor returns how long EC2 has been denying requests without interruption.
func (r *tagReader) deniedFor(err error) time.Duration {
	reason, _ := reasons.Of(err)
	if err == nil || reason != reasons.TagsAccessDenied && reason != reasons.CredentialsMissing {
		r.denied = time.Time{}
		return 0
	}
	if r.denied.IsZero() {
		r.denied = time.Now()
		r.log.Warn("tags cannot be read", "instance", r.instance, "err", err)
	}
	return time.Since(r.denied)
}

func (r *tagReader) wanted() string {
	switch {
	case !r.needCluster:
		return "role"
	case !r.needRole:
		return "cluster"
	}
	return "cluster and role"
}

// timeoutError describes which tags are missing, where they were read, and how many were found.
func (r *tagReader) timeoutError(t Tags, err error, elapsed time.Duration) error {
	elapsed = elapsed.Round(time.Second)
	if err != nil {
		return fmt.Errorf("tags: no %s after %s: %w", r.wanted(), elapsed, err)
	}
	var missing, hints []string
	if r.needCluster && t.Cluster == "" {
		missing = append(missing, "no cluster (rekindle:cluster, KubernetesCluster, kubernetes.io/cluster/NAME)")
		hints = append(hints, "rekindle:cluster")
	}
	if r.needRole && t.Role == "" {
		missing = append(missing, "no role (rekindle:role, k8s.io/role/{master,control-plane,node})")
		hints = append(hints, "rekindle:role")
	}
	source := map[string]string{"imds": "IMDS", "ec2": "EC2", "": "IMDS, which does not serve tags"}[t.Source]
	return reasons.Fail(reasons.RoleUnknown,
		fmt.Sprintf("tag the instance with %s (propagated from its Auto Scaling group), or set it in user-data",
			strings.Join(hints, " and ")),
		fmt.Errorf("tags: %s among the %d tags of %s after %s, according to %s",
			strings.Join(missing, " and "), len(t.All), r.instance, elapsed, source))
}

// Tags returns the instance's tags from IMDS, bypassing the cache. enabled is false if instance-metadata-tags is off or there are no
// tags: IMDS returns 404 in both cases.
func (m *Metadata) Tags(ctx context.Context) (all map[string]string, enabled bool, err error) {
	const list = "meta-data/tags/instance"
	m.invalidate(list)
	keys, err := m.optional(ctx, list)
	if err != nil || strings.TrimSpace(keys) == "" {
		return nil, false, err
	}
	all = map[string]string{}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelKeys)
	for key := range strings.SplitSeq(strings.TrimSpace(keys), "\n") {
		group.Go(func() error {
			m.invalidate(list + "/" + key)
			value, err := m.get(ctx, list+"/"+key)
			if errors.Is(err, aws.ErrNotFound) {
				return nil // removed since the listing
			}
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			all[key] = value
			return nil
		})
	}
	return all, true, group.Wait()
}

// noRetries turns the SDK's own retries off.
func noRetries(o *ec2.Options) { o.RetryMaxAttempts = 1 }

// describeTags queries EC2. A page may be empty and still have a successor (amazon-ecs-agent #1935).
func describeTags(ctx context.Context, client ec2.DescribeTagsAPIClient, instance string) (map[string]string, error) {
	pages := ec2.NewDescribeTagsPaginator(client, &ec2.DescribeTagsInput{
		Filters: []types.Filter{{Name: new("resource-id"), Values: []string{instance}}},
	})
	all := map[string]string{}
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx, noRetries) // tagReader retries, under a named wait
		if err != nil {
			return nil, fmt.Errorf("tags of %s: %w", instance, aws.Explain(err))
		}
		for _, t := range page.Tags {
			if t.Key != nil && t.Value != nil {
				all[*t.Key] = *t.Value
			}
		}
	}
	return all, nil
}
