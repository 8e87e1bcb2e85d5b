//go:build kubernetes

package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/test/fake/s3"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// lister is a pod that lists a bucket with the AWS SDK's default credentials. Unlike a pod on AWS, it needs the S3 endpoint and its CA.
const lister = `apiVersion: v1
kind: ServiceAccount
metadata: {name: %s}
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  serviceAccountName: %[1]s
  terminationGracePeriodSeconds: 1
  containers:
  - name: list
    image: %[2]s
    args: [photos]
    env:
    - {name: AWS_ENDPOINT_URL_S3, value: "https://%[3]s"}
    - {name: AWS_CA_BUNDLE, value: /certificates/rekindle-region.pem}
    volumeMounts: [{name: certificates, mountPath: /certificates}]
  volumes: [{name: certificates, hostPath: {path: /etc/ssl/certs}}]
---
`

// python does the same with the SDK for Python. The interpreter is the node's.
const python = `apiVersion: v1
kind: Pod
metadata: {name: python}
spec:
  serviceAccountName: reader
  terminationGracePeriodSeconds: 1
  restartPolicy: Never
  containers:
  - name: list
    image: %s
    command: [/usr/bin/python3, -c, "import boto3; print('found:', boto3.client('s3').list_objects_v2(Bucket='photos')['Contents'][0]['Key'])"]
    env:
    - {name: AWS_ENDPOINT_URL_S3, value: "https://%s"}
    - {name: AWS_CA_BUNDLE, value: /certificates/rekindle-region.pem}
    - {name: PYTHONPATH, value: /opt/boto3}
    volumeMounts:
    - {name: certificates, mountPath: /certificates}
    - {name: boto3, mountPath: /opt/boto3}
    - {name: usr, mountPath: /usr}
    - {name: usr, mountPath: /lib, subPath: lib}
    - {name: usr, mountPath: /lib64, subPath: lib64}
  volumes:
  - {name: certificates, hostPath: {path: /etc/ssl/certs}}
  - {name: boto3, hostPath: {path: /opt/boto3}}
  - {name: usr, hostPath: {path: /usr}}
`

// roles lists a bucket from pods with an IAM role, without a role, and with a role that the masters may not assume.
func roles(ctx context.Context, w *world) error {
	const bucket = "photos"
	reader := "arn:aws-cn:iam::123456789012:role/reader"
	if err := w.S3.CreateBucket(ctx, bucket); err != nil {
		return err
	}
	if err := w.S3.SetPolicy(ctx, bucket, s3.Statement{Principals: []string{reader}, Actions: []string{"s3:ListBucket"}, Resources: []string{""}}); err != nil {
		return err
	}
	if _, err := w.S3.Client().PutObject(ctx, &awss3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String("cat.jpg"), Body: bytes.NewReader(nil)}); err != nil {
		return err
	}
	w.Cloud.Trust("reader", lab.MasterProfile)
	wanted := map[string]string{"reader": "found: cat.jpg", "guest": "RoleRefused", "nobody": "refused: "}
	text := ""
	for name := range wanted {
		text += fmt.Sprintf(lister, name, cluster.S3List, region.S3Address)
	}
	for _, m := range w.Machines() {
		if err := cluster.CopyBoto3(ctx, m.Path("/opt/boto3")); err != nil {
			return err
		}
	}
	text += fmt.Sprintf(python, cluster.S3List, region.S3Address)
	wanted["python"] = "found: cat.jpg"
	if out, err := w.KubectlInput(ctx, text, "apply", "-f", "-"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return w.Await(ctx, "what the pods say", func(ctx context.Context) error {
		for name, want := range wanted {
			said, err := w.Kubectl(ctx, "logs", name)
			if err != nil {
				return err
			}
			if !strings.Contains(said, want) {
				return fmt.Errorf("pod %s: not %q: %s", name, want, said)
			}
		}
		return nil
	})
}
