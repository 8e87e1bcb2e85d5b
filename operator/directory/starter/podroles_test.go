package starter

import (
	"strings"
	"testing"

	"rekindle/agent/config"
)

var ebsRole = []config.PodRole{{ServiceAccount: "kube-system/ebs", Role: "prod-ebs"}}

// forms are ways in which people write the file.
var forms = []string{
	"",
	"# only a comment",
	"cluster: prod",
	"\ufeffcluster: prod\r\n# mine\r\n",
	"---\ncluster: prod\nfiles:\n- path: /etc/a\n  content: |\n    text\n",
	"{cluster: prod}",
	"access: {}\n",
	"\ufeff{cluster: prod}",
	"access:",
	"access: # later\r\ncluster: prod\r\n",
	"access:\n  pods:\ncluster: prod\n",
	"access: {pods: []} # é\n",
	"access:\n    iam: [{arn: 'arn:aws:iam::123456789012:role/a', user: a}]\ncluster: prod\n",
	"access:\r\n  pods:\r\n  # mine\r\n  - serviceAccount: a/b\r\n    role: c\r\n",
	"access:\n  pods:\n    - {serviceAccount: a/b, role: c}\n",
	"access:\n  pods: [{serviceAccount: a/b, role: c}]\n",
}

func TestARoleIsAddedToEveryForm(t *testing.T) {
	for _, before := range forms {
		after, err := withPodRoles([]byte(before), ebsRole)
		if err != nil {
			t.Errorf("%q: %v", before, err)
			continue
		}

		pods := config.Resolve(config.Layer{Data: after}).Readable.Access.Pods
		if len(pods) == 0 || pods[0] != ebsRole[0] || !keeps(before, string(after)) {
			t.Errorf("%q: got %q, want the role and all that was there", before, after)
		}
	}
}

func TestAnUnusualFormGetsTheLinesToAdd(t *testing.T) {
	_, err := withPodRoles([]byte("cluster: prod\n...\n"), ebsRole)
	if err == nil || !strings.Contains(err.Error(), "- {serviceAccount: kube-system/ebs, role: prod-ebs}") {
		t.Errorf("got %v, want the entry to add", err)
	}
}

func FuzzWithPodRoles(f *testing.F) {
	for _, form := range forms {
		f.Add(form)
	}
	f.Fuzz(func(t *testing.T, before string) {
		if after, err := withPodRoles([]byte(before), ebsRole); err == nil && !keeps(before, string(after)) {
			t.Errorf("got %q, which lacks a part of %q", after, before)
		}
	})
}

// keeps reports whether after has all bytes of before, in their order.
func keeps(before, after string) bool {
	for i := 0; i < len(after) && before != ""; i++ {
		before = strings.TrimPrefix(before, after[i:i+1])
	}
	return before == ""
}
