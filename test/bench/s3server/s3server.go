// Package s3server runs a local S3 server for benchmarks. It uses a separate process, so its resource use is not measured.
package s3server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
	"rekindle/test/bench"
	lab "rekindle/test/fake/s3"
)

// Where a benchmark keeps its objects.
const (
	Region = "cn-north-1"
	Bucket = "bench"
	Prefix = "store"
)

// Key is the access key of the server's only account.
var Key = lab.Key{ID: "AKIABENCH00000000001", Secret: "the-root-account-of-the-benchmark"}

// Part is the server process's entry point. Benchmarks register it as the "serve" part.
func Part(ctx context.Context, args []string) error {
	if len(args) != 1 {
		return errors.New("usage: serve DIR")
	}
	server, err := lab.Start(ctx, lab.Options{Dir: args[0], Region: Region, Root: Key})
	if err != nil {
		return err
	}
	fmt.Println(server.URL())
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, server.Close())
}

// Start starts the server process, which stores its objects in dir.
func Start(ctx context.Context, dir string) (url string, stop func() error, err error) {
	return bench.StartServer(ctx, "serve", dir)
}

// CreateBucket creates Bucket.
func CreateBucket(ctx context.Context, url string) error {
	_, err := Client(url).CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String(Bucket)})
	return err
}

// Client returns an S3 client that reuses its connections.
func Client(url string) *s3.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = 64
	return s3.New(s3.Options{
		BaseEndpoint: aws.String(url), UsePathStyle: true, Region: Region,
		Credentials: credentials.NewStaticCredentialsProvider(Key.ID, Key.Secret, ""),
		HTTPClient:  &http.Client{Transport: transport},
	})
}

// Store returns the store in Bucket.
func Store(url string) *store.S3 { return store.NewS3(Client(url), Bucket, Prefix) }
