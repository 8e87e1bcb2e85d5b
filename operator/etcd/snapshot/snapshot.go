// Package snapshot finds a snapshot of etcd in a file, a directory of etcd-manager's backups, S3 or at a URL, and unpacks it.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/store"
)

// Source is a snapshot that has been found.
type Source struct {
	Name string // for people: a URL lacks its query, which may be a signature
	open func(ctx context.Context) (io.ReadCloser, error)
}

// Open returns the unpacked snapshot.
func (s Source) Open(ctx context.Context) (io.ReadCloser, error) {
	packed, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	stream, err := unpack(packed)
	if err != nil {
		return nil, errors.Join(err, packed.Close())
	}
	return stream, nil
}

// Find locates the snapshot of an etcd cluster, "main" or "events". In a directory it takes the newest complete backup. bucket opens the
// root of a bucket.
func Find(ctx context.Context, place, cluster string, bucket func(name string) (store.Blobs, error)) (Source, error) {
	scheme, rest, isURL := strings.Cut(place, "://")
	switch {
	case !isURL:
		return inFiles(place, cluster)
	case scheme == "https", scheme == "http":
		return atURL(place)
	case scheme == "s3":
		name, key, _ := strings.Cut(rest, "/")
		blobs, err := bucket(name)
		if err != nil {
			return Source{}, err
		}
		return inBucket(ctx, blobs, name, key, cluster)
	}
	return Source{}, errors.New("name a file, a directory, s3://BUCKET/KEY or https://HOST/PATH")
}

// maxFiles limits the search of a directory. etcd-manager keeps about 500 files for each etcd.
const maxFiles = 100_000

func inFiles(place, cluster string) (Source, error) {
	info, err := os.Stat(place)
	if err != nil {
		return Source{}, err
	}

	if info.IsDir() {
		var files []string
		err := fs.WalkDir(os.DirFS(place), ".", func(name string, _ fs.DirEntry, err error) error {
			if files = append(files, name); len(files) > maxFiles {
				return fmt.Errorf("it has more than %d files: name the directory of the backups", maxFiles)
			}
			return err
		})
		if err != nil {
			return Source{}, err
		}
		newest, err := newestBackup(files, cluster)
		if err != nil {
			return Source{}, err
		}
		place = filepath.Join(place, filepath.FromSlash(newest))
	}
	return Source{Name: place, open: func(context.Context) (io.ReadCloser, error) { return os.Open(place) }}, nil
}

func inBucket(ctx context.Context, blobs store.Blobs, bucket, key, cluster string) (Source, error) {
	listed, err := blobs.Blobs(ctx, key)
	if err != nil {
		return Source{}, err
	}

	if !slices.ContainsFunc(listed, func(b store.Blob) bool { return b.Key == key && !strings.HasSuffix(key, "/") }) {
		var keys []string
		for _, b := range listed {
			if key == "" || strings.HasPrefix(b.Key, strings.TrimSuffix(key, "/")+"/") {
				keys = append(keys, b.Key)
			}
		}
		if key, err = newestBackup(keys, cluster); err != nil {
			return Source{}, err
		}
	}
	return Source{Name: "s3://" + bucket + "/" + key, open: func(ctx context.Context) (io.ReadCloser, error) { return blobs.Open(ctx, key, 0, 0) }}, nil
}

// The files of one of etcd-manager's backups, in a directory that is named after its time. It writes the second last (pkg/backup/vfs.go).
const (
	managerData = "etcd.backup.gz"
	managerMeta = "_etcd_backup.meta"
)

// newestBackup picks a snapshot among slash-separated names. If they are of several etcd clusters, it takes the named one's.
func newestBackup(names []string, cluster string) (string, error) {
	slices.Sort(names)
	newest := map[string]string{} // by the directory that has the backups
	for _, name := range names {
		if _, complete := slices.BinarySearch(names, path.Join(path.Dir(name), managerMeta)); complete && path.Base(name) == managerData {
			newest[path.Dir(path.Dir(name))] = name
		}
	}

	var fitting []string
	for dir, name := range newest {
		if len(newest) == 1 || path.Base(dir) == cluster {
			fitting = append(fitting, name)
		}
	}
	switch {
	case len(newest) == 0:
		return "", fmt.Errorf("there is no such file, and no directory with %s and %s below it", managerData, managerMeta)
	case len(fitting) != 1:
		return "", fmt.Errorf("it has backups of %d etcd clusters: name one directory, such as CLUSTER/backups/etcd/%s", len(newest), cluster)
	}
	return fitting[0], nil
}

func atURL(place string) (Source, error) {
	u, err := url.Parse(place)
	if err != nil {
		return Source{}, errors.New("not a valid URL")
	}

	return Source{Name: u.Scheme + "://" + u.Host + u.Path, open: func(ctx context.Context) (io.ReadCloser, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, place, nil)
		if err != nil {
			return nil, err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, errors.Unwrap(err) // without the URL
		}
		if response.StatusCode != http.StatusOK {
			return nil, errors.Join(errors.New(response.Status), response.Body.Close())
		}
		return response.Body, nil
	}}, nil
}
