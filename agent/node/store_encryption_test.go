package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/config"
	"rekindle/agent/store/storekey"
)

func TestAllOfEtcdsDataHasTheBackupsKey(t *testing.T) {
	var asked sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			asked.Store(r.URL.Path, r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"))
		}
		w.Header().Set("ETag", `"1"`)
	}))
	defer server.Close()

	cfg := config.Default()
	cfg.Etcd.Backup.KMSKey = "alias/backups"
	opened, err := OpenRecords("s3://bucket", s3.New(s3.Options{BaseEndpoint: &server.URL, UsePathStyle: true, Region: "cn-north-1"}), cfg)
	if err != nil {
		t.Fatal(err)
	}

	for _, prefix := range []string{storekey.Backups("main"), storekey.History("main")} {
		_, err := opened.Upload(t.Context(), prefix+"object", strings.NewReader("data"))
		if got, _ := asked.Load("/bucket/" + prefix + "object"); got != cfg.Etcd.Backup.KMSKey {
			t.Errorf("%s: key %v, error %v; want %s", prefix, got, err, cfg.Etcd.Backup.KMSKey)
		}
	}
}
