package main

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"rekindle/test/bench"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/region"
)

const (
	month         = 730 * time.Hour
	pricedMinions = 100
)

// dollarsPerMillion has the prices of S3 Standard in us-east-1 (https://aws.amazon.com/s3/pricing/). Deletions are free.
var dollarsPerMillion = map[string]float64{"put": 5, "list": 5, "get": 0.4}

// reportRequests prints a month's requests and dollars by role, price class and subject. It returns their sum.
func reportRequests(r *region.Region, watched time.Duration) float64 {
	requests, dollars, total := map[string]float64{}, map[string]float64{}, 0.0
	for _, request := range r.S3.Requests() {
		session, ok := r.Cloud.Session(request.AccessKeyID)
		if !ok {
			continue // not an instance
		}
		role, count := "masters", month.Seconds()/watched.Seconds()
		if session.Role == region.NodeProfile {
			role, count = "minions", count*pricedMinions/minions
		}

		class, subject := classify(request)
		kind, price := role+"_"+class+"_"+subject, count*dollarsPerMillion[class]/1e6
		requests[kind] += count
		dollars[kind] += price
		total += price
	}

	for _, kind := range slices.Sorted(maps.Keys(requests)) {
		bench.Print("cost_"+kind+"_requests", requests[kind]/1000, "thousand/month")
		bench.Print("cost_"+kind, dollars[kind], "USD/month")
	}
	return total
}

// classify returns a request's price class, and a word for what it concerns.
func classify(r s3.Request) (class, subject string) {
	query, _ := url.ParseQuery(r.Query) // the server has parsed it before
	key := r.Path
	switch {
	case r.Method == http.MethodDelete || query.Has("delete"):
		return "delete", "any"
	case r.Method == http.MethodPut || r.Method == http.MethodPost:
		class = "put"
	case query.Has("prefix"):
		class, key = "list", query.Get("prefix")
	default:
		class = "get"
	}

	for _, word := range []string{"history", "deltas", "backups", "lineage", "manifest", "keyring", "rollout", "running", "seeds", "pki"} {
		if strings.Contains(key, word) {
			return class, word
		}
	}
	return class, "other"
}
