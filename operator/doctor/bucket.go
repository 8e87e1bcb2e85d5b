package doctor

import (
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"rekindle/agent/aws"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// bucket is a store in S3.
type bucket struct {
	clients              *aws.Clients
	region, name, prefix string // an empty region is the clients'
	standby              bool   // it is a replica, where no agent prunes the backups
}

func bucketOf(clients *aws.Clients, region, place string) (b bucket, inS3 bool) {
	rest, inS3 := strings.CutPrefix(place, "s3://")
	name, prefix, _ := strings.Cut(strings.TrimRight(rest, "/"), "/")
	return bucket{clients: clients, region: region, name: name, prefix: prefix}, inS3
}

func checkConditionalWrites(ctx context.Context, records store.Records) []Finding {
	err := store.SelfTest(ctx, records, storekey.DoctorSelfTest)
	switch {
	case errors.Is(err, store.ErrUnconditional):
		return problem(Failed, "use a store that honours If-None-Match, such as S3", "%v, so two masters could create a cluster each", err)
	case err != nil:
		return cannotAsk("s3:PutObject", err)
	}
	return passed("the store refuses to create an object twice")
}

// maxSkew is as in the agent's health check: certificates and tokens are valid to the second.
const maxSkew = 30 * time.Second

func (b bucket) checkClock(ctx context.Context) []Finding {
	url, err := b.clients.BucketURL(ctx, b.region, b.name)
	if err != nil {
		return fromError(Unknown, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
	if err != nil {
		return fromError(Unknown, err)
	}
	response, err := b.clients.ToStore().HTTPClient().Do(request)
	if err != nil {
		return fromError(Unknown, err)
	}
	defer response.Body.Close()

	theirs, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return problem(Unknown, "", "the store's answer has no date")
	}
	if skew := time.Since(theirs).Abs(); skew > maxSkew {
		return problem(Failed, "check `timedatectl`; on EC2, NTP must reach 169.254.169.123", "this clock is %s off the store's", skew.Round(time.Second))
	}
	return passed("this clock agrees with the store's")
}

func (b bucket) checkVersioning(ctx context.Context) []Finding {
	found, err := b.clients.S3(b.region).GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &b.name})
	if err != nil {
		return cannotAsk("s3:GetBucketVersioning", err)
	}
	if found.Status != types.BucketVersioningStatusEnabled {
		return problem(Warning, "aws s3api put-bucket-versioning --bucket "+b.name+" --versioning-configuration Status=Enabled",
			"the bucket keeps no versions, so a CA or a record that is overwritten is lost")
	}
	return passed("the bucket keeps versions")
}

func (b bucket) checkLifecycle(ctx context.Context) []Finding {
	found, err := b.clients.S3(b.region).GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &b.name})
	switch {
	case codeOf(err) == "NoSuchLifecycleConfiguration":
		return judgeRules(nil, b.prefix)
	case err != nil:
		return cannotAsk("s3:GetLifecycleConfiguration", err)
	}

	rules := slices.DeleteFunc(found.Rules, func(rule types.LifecycleRule) bool {
		covered, _ := scopeOf(rule)
		return b.standby && strings.HasSuffix(covered, "/backups/") && len(rule.Transitions) == 0
	})
	return judgeRules(rules, b.prefix)
}

// lasting are the parts of a store that a cluster needs at any age.
var lasting = []string{storekey.Etcd, storekey.PKI, storekey.Objects, storekey.Discovery, storekey.Manifest, storekey.Cluster}

func judgeRules(rules []types.LifecycleRule, prefix string) (problems []Finding) {
	below := func(part string) string { return strings.TrimPrefix(prefix+"/", "/") + part }
	aborts := false
	for _, rule := range rules {
		if rule.Status != types.ExpirationStatusEnabled {
			continue
		}
		covered, tagged := scopeOf(rule)
		aborts = aborts || rule.AbortIncompleteMultipartUpload != nil && strings.HasPrefix(below(storekey.Etcd), covered)

		at := slices.IndexFunc(lasting, func(part string) bool {
			return strings.HasPrefix(below(part), covered) || strings.HasPrefix(covered, below(part))
		})
		if harm := harmOf(rule); at >= 0 && harm != "" && !tagged {
			problems = append(problems, problem(Failed, "limit the rule to other prefixes, such as "+path.Join(prefix, storekey.Nodes)+"/",
				"the rule %q %s %s, which the cluster needs", sdk.ToString(rule.ID), harm, below(lasting[at]))...)
		}
	}

	if !aborts {
		problems = append(problems, problem(Warning, "add a lifecycle rule that aborts incomplete multipart uploads after a day",
			"the parts of a backup that a master does not finish stay for ever, and are billed")...)
	}
	return orPassed(problems, "no rule removes what the cluster needs, and one aborts unfinished uploads")
}

// scopeOf returns the prefix of a rule's objects, and whether they also need a tag.
func scopeOf(rule types.LifecycleRule) (prefix string, tagged bool) {
	switch filter := rule.Filter; {
	case filter == nil:
		return sdk.ToString(rule.Prefix), false //nolint:staticcheck // rules from before filters still have it
	case filter.And != nil:
		return sdk.ToString(filter.And.Prefix), len(filter.And.Tags) > 0
	default:
		return sdk.ToString(filter.Prefix), filter.Tag != nil
	}
}

// harmOf says how a rule makes current objects unreadable, or returns "".
func harmOf(rule types.LifecycleRule) string {
	if e := rule.Expiration; e != nil && (sdk.ToInt32(e.Days) > 0 || e.Date != nil) {
		return "expires"
	}
	archives := slices.ContainsFunc(rule.Transitions, func(t types.Transition) bool {
		return t.StorageClass == types.TransitionStorageClassGlacier || t.StorageClass == types.TransitionStorageClassDeepArchive
	})
	if archives {
		return "archives"
	}
	return ""
}

// codeOf returns the code with which a service has refused a request, or "".
func codeOf(err error) string {
	if answer, ok := errors.AsType[smithy.APIError](err); ok {
		return answer.ErrorCode()
	}
	return ""
}
