// Command s3list prints the keys in a bucket, using the AWS SDK's default credential chain. It runs in a test pod.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func main() {
	if err := list(os.Args[1]); err != nil {
		fmt.Println("refused:", err) // the test reads the log
	}
	time.Sleep(time.Hour)
}

func list(bucket string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	sdk, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return err
	}
	client := s3.NewFromConfig(sdk, func(o *s3.Options) { o.UsePathStyle = true })
	out, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket})
	if err != nil {
		return err
	}
	for _, object := range out.Contents {
		fmt.Println("found:", *object.Key)
	}
	return nil
}
