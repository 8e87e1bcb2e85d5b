package rights

import (
	"net/http"
	"net/url"
	"path"
	"strings"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
)

// call is one permission that a request needed.
type call struct {
	action   string
	resource string // the ARN for S3; empty for other services, where only the action is compared
}

// agentCalls returns the permissions each instance's agent needed. Pods and tests also use instance roles, but with other user agents.
func agentCalls(c *cloud.Cloud, stored []s3.Request) map[string]map[call]bool {
	all := map[string]map[call]bool{}
	add := func(instance, userAgent string, calls ...call) {
		if !strings.Contains(userAgent, "rekindle/") {
			return
		}
		if all[instance] == nil {
			all[instance] = map[call]bool{}
		}
		for _, one := range calls {
			all[instance][one] = true
		}
	}
	for _, r := range c.Requests() {
		switch action := r.Service + ":" + r.Action; action {
		case "sts:GetCallerIdentity": // always allowed
		case "sts:AssumeRole":
			add(r.Instance, r.UserAgent, call{action: action}, call{action: "sts:TagSession"})
		default:
			add(r.Instance, r.UserAgent, call{action: action})
		}
	}
	for _, r := range stored {
		if session, ok := c.Session(r.AccessKeyID); ok {
			add(path.Base(session.ARN), r.UserAgent, s3Calls(c.Partition(), r)...)
		}
	}
	return all
}

// s3Calls returns the permissions that S3 checks for a request.
func s3Calls(partition string, r s3.Request) []call {
	query, _ := url.ParseQuery(r.Query) // the server has parsed both
	name, _ := url.PathUnescape(r.Path)
	bucket, key, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	bucket = "arn:" + partition + ":s3:::" + bucket
	object, reads := bucket+"/"+key, r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case key == "" && query.Has("versions"):
		return []call{{"s3:ListBucketVersions", bucket}}
	case key == "" && query.Has("list-type"):
		return []call{{"s3:ListBucket", bucket}}
	case key == "":
		return []call{{"s3:" + r.Method + "?" + r.Query, bucket}} // matches no policy
	case reads && query.Has("versionId"):
		return []call{{"s3:GetObjectVersion", object}}
	case reads && r.Status == http.StatusNotFound && !r.NoBucket: // without s3:ListBucket, S3 would return 403 for a missing key
		return []call{{"s3:GetObject", object}, {"s3:ListBucket", bucket}}
	case reads:
		return []call{{"s3:GetObject", object}}
	case r.Method == http.MethodDelete && query.Has("uploadId"):
		return []call{{"s3:AbortMultipartUpload", object}}
	case r.Method == http.MethodDelete && query.Has("versionId"):
		return []call{{"s3:DeleteObjectVersion", object}}
	case r.Method == http.MethodDelete:
		return []call{{"s3:DeleteObject", object}}
	case r.KMSKey != "":
		return []call{{"s3:PutObject", object}, {action: "kms:GenerateDataKey"}}
	}
	return []call{{"s3:PutObject", object}}
}
