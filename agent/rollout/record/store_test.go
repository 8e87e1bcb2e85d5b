package record

import (
	"net/http"
	"net/http/httptest"
	"testing"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
	"rekindle/agent/versions"
)

func TestWhichAnswersOfS3AreAnOutage(t *testing.T) {
	const closed = 0
	for status, want := range map[int]bool{
		closed: true, http.StatusInternalServerError: true, http.StatusServiceUnavailable: true,
		http.StatusForbidden: false, http.StatusOK: false,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		if status == closed {
			server.Close()
		}
		client := s3.New(s3.Options{BaseEndpoint: &server.URL, Region: "cn-north-1", UsePathStyle: true,
			Credentials: awssdk.AnonymousCredentials{}, Retryer: awssdk.NopRetryer{}})
		_, err := versions.Read(t.Context(), store.NewS3(client, "bucket", "prod"))
		server.Close()

		if got := IsOutage(err); got != want {
			t.Errorf("status %d, %v: got %t, want %t", status, err, got, want)
		}
	}
}
