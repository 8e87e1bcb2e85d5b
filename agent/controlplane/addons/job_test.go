package addons

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

func TestAJobRunsOnceForEachSpec(t *testing.T) {
	inCluster(t, func(c *cluster) {
		runs := func(when string, version int, want bool) {
			text := fmt.Sprintf("{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {backoffLimit: %d}}", version)
			a := c.round(files("addons/job.yaml", text))["addons/job.yaml"]
			err := c.client.Delete(c.Context(), jobResource, "default", "once", metav1.DeleteOptions{}) // its time to live
			if ran := err == nil; ran != want || a.Error != "" {
				t.Errorf("%s: it ran: %t, want %t; %+v", when, ran, want, a)
			}
		}

		runs("at first", 1, true)
		runs("at a resync", 1, false)
		runs("changed", 2, true)
		c.round(files("addons/job.yaml", "{"))
		runs("after an error in its file", 2, false)
		c.round(files("addons/job.yaml", ""))
		runs("removed and added again", 2, true)
		if err := c.client.Delete(c.Context(), kube.Namespaces, "", "default", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		runs("in a new namespace of the same name", 2, true)
	})
}
