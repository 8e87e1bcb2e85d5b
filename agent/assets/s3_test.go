package assets

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/status/reasons"
)

// failingS3 returns an S3 source whose server rejects every request. Tests that need S3's behaviour are in test/lab/store.
func failingS3(t *testing.T, status int, code string) Source {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}))
	t.Cleanup(server.Close)
	client := s3.New(s3.Options{Region: "cn-north-1", BaseEndpoint: &server.URL, UsePathStyle: true, HTTPClient: server.Client()})
	src, err := ParseSource("s3://bucket/p", func(string) *s3.Client { return client }, nil)
	if err != nil {
		t.Fatal(err)
	}
	return src
}

func TestS3Denied(t *testing.T) {
	_, err := open(t, Options{Sources: []Source{failingS3(t, http.StatusForbidden, "AccessDenied")}})
	wantReason(t, err, reasons.StoreAccessDenied, "s3://bucket/p", "AccessDenied", "s3:GetObject")
}

// A missing bucket is a permanent error and is not retried.
func TestS3NoBucket(t *testing.T) {
	_, err := open(t, Options{Sources: []Source{failingS3(t, http.StatusNotFound, "NoSuchBucket")}})
	wantReason(t, err, reasons.AssetMissing, "s3://bucket/p", "NoSuchBucket", "rekindle publish")
}
