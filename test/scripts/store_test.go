package scripts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"rekindle/test/lab/demo"
)

func stock(s script, args []string) error {
	if len(args) < 2 {
		return errors.New("usage: stock DIR ROLE...")
	}
	scratch := filepath.Join(s.Getenv("WORK"), ".stock")
	if err := os.MkdirAll(scratch, 0o755); err != nil {
		return err
	}
	return demo.Assets(context.Background(), s.MkAbs(args[0]), scratch, s.assets, args[1:], "")
}

func publish(ts *testscript.TestScript, neg bool, args []string) {
	s := of(ts)
	s.Check(s.open())
	for _, variable := range s.site.Publisher() {
		key, value, _ := strings.Cut(variable, "=")
		before := s.Getenv(key)
		s.Setenv(key, value)
		defer s.Setenv(key, before)
	}
	s.site.Audit.Published(s.MkAbs(args[0]))
	full := []string{"publish", args[0], s.site.Store(), "--endpoint", s.Getenv("S3"), "--path-style"}
	if err := s.Exec(s.programs.Rekindle, append(full, args[1:]...)...); (err == nil) == neg {
		s.Fatalf("publish: %v", err)
	}
}

func mirror(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: mirror DIR")
	}
	record, err := os.Create(s.MkAbs("mirror.log"))
	if err != nil {
		return err
	}
	files := http.FileServer(http.Dir(s.MkAbs(args[0])))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintln(record, r.Method, r.URL.Path)
		files.ServeHTTP(w, r)
	}))
	s.Defer(func() {
		server.Close()
		s.Check(record.Close())
	})
	s.Setenv("MIRROR", server.URL)
	return nil
}

// encrypted checks which writes asked for SSE-KMS.
func encrypted(s script, args []string) error {
	nothing := len(args) == 1 && args[0] == "nothing"
	if len(args) != 2 && !nothing || s.site == nil || s.site.S3 == nil {
		return errors.New("usage: encrypted nothing | encrypted PREFIX KEY, with a bucket")
	}
	found := 0
	for _, r := range s.site.Requests() {
		if r.Method != http.MethodPut || !strings.Contains(r.Path, "/store/") {
			continue
		}
		_, key, _ := strings.Cut(r.Path, "/store/")
		if nothing {
			if found++; r.Encryption != "" {
				return fmt.Errorf("%s: encryption %q, key %q", r.Path, r.Encryption, r.KMSKey)
			}
			continue
		}
		below := strings.HasPrefix(key, args[0])
		if below != (r.Encryption == "aws:kms") || below && r.KMSKey != args[1] {
			return fmt.Errorf("%s: encryption %q, key %q", r.Path, r.Encryption, r.KMSKey)
		}
		if below {
			found++
		}
	}
	if found == 0 {
		return errors.New("nothing was written there")
	}
	return nil
}

// asked checks how many requests the current instance sent to a service.
func asked(s script, args []string) error {
	if len(args) != 2 {
		return errors.New("usage: asked SERVICE COUNT")
	}
	want, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	if got := s.site.Cloud.ServiceCounts(s.current.ID)[args[0]]; got != want {
		return fmt.Errorf("%s was asked %d times, want %d", args[0], got, want)
	}
	return nil
}

// stored prints an object of the store.
func stored(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: stored PATH")
	}
	data, err := s.site.Read(context.Background(), args[0])
	if err != nil {
		return err
	}
	_, err = s.Stdout().Write(data)
	return err
}

// upload copies the files of a directory to the store, one by one, without a manifest.
func upload(s script, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: upload DIR")
	}
	if err := s.open(); err != nil {
		return err
	}
	s.site.Audit.Published(s.MkAbs(args[0]))
	files := os.DirFS(s.MkAbs(args[0]))
	return fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		return s.site.Write(context.Background(), path, data)
	})
}
