package lifecycle

import (
	"fmt"
	"testing"
	"time"

	"rekindle/agent/config"
)

// A spot instance hibernates immediately and resumes hours later with the same notice. The Node is uncordoned, and the plan is applied
// again.
func TestHibernation(t *testing.T) {
	play(t, config.Lifecycle{Drain: hooks.Drain}, func(s *scene) {
		s.protect(true)
		s.set(spotKey, fmt.Sprintf(`{"action": "hibernate", "time": %q}`, s.began.Add(time.Minute).Format(time.RFC3339)))
		time.Sleep(10 * time.Second)
		s.want("before", s.state(), "true guarded")
		select {
		case <-s.Wake:
			t.Error("applied again before it slept")
		default:
		}
		time.Sleep(time.Minute) // hours pass outside the instance
		s.slept.Add(int64(5 * time.Hour))
		time.Sleep(20 * time.Second)
		s.want("after", s.state(), "false guarded")
		select {
		case <-s.Wake:
		default:
			t.Error("the plan was not applied again")
		}
	})
}

func TestClock(t *testing.T) {
	c := newClock()
	if since, woke := c.awake(); woke != 0 || time.Since(since) < time.Second || since.IsZero() {
		t.Errorf("since %s, woke %s", since, woke)
	}
}

// A spot notice takes effect even without a termination time.
func TestSpotNoticeWithoutTime(t *testing.T) {
	play(t, config.Lifecycle{Drain: hooks.Drain}, func(s *scene) {
		s.set(spotKey, `{"action": "terminate"}`)
		time.Sleep(10 * time.Second)
		s.want("the Node", s.state(), "true")
	})
}
