package main

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"rekindle/test/bench"
	"rekindle/test/fake/cloud"
)

// The targets, in requests per node.
const (
	targetEC2Minion = 0
	targetEC2Master = 6
	targetGroup     = 1 // where the group has a launch hook; 0 without one
)

// bucket is a service's token bucket per account and region, with its burst size and refill rate per second.
type bucket struct{ size, rate float64 }

// bucketOf returns the token bucket that a request draws from. Auto Scaling has one bucket for all actions and does not publish its size,
// so EC2's is assumed. STS has a plain rate limit.
//
// https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
// https://docs.aws.amazon.com/autoscaling/ec2/APIReference/Welcome.html
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html
func bucketOf(r cloud.Request) (name string, b bucket) {
	switch {
	case r.Service == "sts":
		return r.Service, bucket{600, 600}
	case r.Service == "autoscaling":
		return r.Service, bucket{100, 20}
	case strings.HasPrefix(r.Action, "Describe"):
		return r.Service + r.Action, bucket{100, 20}
	}
	return r.Service, bucket{50, 5}
}

func reportSmall(asked map[string][]calls) error {
	return errors.Join(
		line("ec2_calls_minion", most(slices.Concat(asked[minions], asked[hooked]), "ec2"), "requests", targetEC2Minion),
		line("ec2_calls_master", most(asked[masters], "ec2"), "requests", targetEC2Master),
		line("asg_calls_node", most(asked[minions], "autoscaling"), "requests", 0),
		line("asg_calls_node_with_hook", most(slices.Concat(asked[masters], asked[hooked]), "autoscaling"), "requests", targetGroup),
	)
}

// reportFleet prints each action's peak requests per second, and how many requests an initially full bucket would have throttled.
func reportFleet(requests []cloud.Request) error {
	type state struct {
		tokens float64
		at     time.Time
	}
	buckets, seconds, refused := map[string]*state{}, map[string]map[int64]int{}, map[string]int{}
	slices.SortStableFunc(requests, func(a, b cloud.Request) int { return a.Time.Compare(b.Time) })
	for _, r := range requests {
		if r.Service == "imds" {
			continue
		}
		action := r.Service + "_" + r.Action
		if r.Status != http.StatusOK {
			return fmt.Errorf("%s: %d %s", action, r.Status, r.Code)
		}
		if seconds[action] == nil {
			seconds[action] = map[int64]int{}
		}
		seconds[action][r.Time.Unix()]++
		name, b := bucketOf(r)
		s := buckets[name]
		if s == nil {
			s = &state{b.size, r.Time}
			buckets[name] = s
		}
		s.tokens, s.at = min(b.size, s.tokens+b.rate*r.Time.Sub(s.at).Seconds()), r.Time
		if s.tokens < 1 {
			refused[action]++
			continue
		}
		s.tokens--
	}
	var missed []error
	for _, action := range slices.Sorted(maps.Keys(seconds)) {
		all, peak := 0, 0
		for _, count := range seconds[action] {
			all, peak = all+count, max(peak, count)
		}
		bench.Print("fleet_calls_"+action, float64(all), "requests")
		bench.Print("peak_calls_per_second_"+action, float64(peak), "requests/s")
		missed = append(missed, line("throttled_calls_"+action, refused[action], "requests", 0))
	}
	return errors.Join(missed...)
}

// line prints a value and returns an error if it exceeds its target.
func line(name string, value int, unit string, target int) error {
	bench.Print(name, float64(value), unit)
	if value > target {
		return fmt.Errorf("TARGET MISSED %s: %d %s, at most %d wanted", name, value, unit, target)
	}
	return nil
}

// most returns the highest number of requests that any node made to service.
func most(nodes []calls, service string) int {
	top := 0
	for _, n := range nodes {
		top = max(top, n[service])
	}
	return top
}
