package reach

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
)

func TestOnlyAServiceThatWorkedIsLost(t *testing.T) {
	works, denies := awstest.Instances(nil), awstest.Refusal(http.StatusForbidden, "UnauthorizedOperation")
	throttles, fails := awstest.Refusal(http.StatusServiceUnavailable, "RequestLimitExceeded"), awstest.Refusal(500, "InternalError")
	proxy := &awstest.Answer{Code: http.StatusForbidden, Body: "<html>not on the list</html>"}
	for name, c := range map[string]struct {
		was, next *awstest.Answer
		lost      bool
	}{
		"it works":                    {was: works, next: works},
		"it throttles":                {was: works, next: throttles},
		"an outage":                   {was: fails, next: fails},
		"the role has no permission":  {was: denies, next: denies},
		"it fails":                    {was: works, next: fails, lost: true},
		"it fails without permission": {was: denies, next: fails, lost: true},
		"a proxy refuses it":          {was: works, next: proxy, lost: true},
		"the endpoint's policy":       {was: works, next: denies, lost: true},
	} {
		services := Services(Node{Config: config.Default(), Instance: "i-1", Server: true})
		if err := Lost(t.Context(), services, awstest.Clients(t, c.was), awstest.Clients(t, c.next)); (err != nil) != c.lost {
			t.Errorf("%s: got %v, want lost: %t", name, err, c.lost)
		}
	}
}

func TestAWatchFollowsAServiceWithFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Watch
		var answer error
		asked := 0
		services := []Service{{Name: "EC2", Ask: func(context.Context, *aws.Clients) error {
			asked++
			return answer
		}}}

		for _, step := range []struct {
			answer         error
			failures, most int
		}{{nil, 0, 15}, {errors.New("no route"), 1, 130}, {nil, 0, 15}} {
			answer, asked = step.answer, 0
			got := 0
			for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(time.Second) {
				got = len(w.Check(t.Context(), services, nil))
			}
			if got != step.failures || asked > step.most {
				t.Errorf("%v: got %d failures and %d requests in an hour, want %d and at most %d", answer, got, asked, step.failures, step.most)
			}
		}
	})
}
