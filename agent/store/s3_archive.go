package store

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// isArchive reports whether objects of a storage class must be restored before a read. A restored copy
// expires, so its object still counts as archived. GLACIER_IR is readable at once
// (https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html).
func isArchive(class types.StorageClass) bool {
	return class == types.StorageClassGlacier || class == types.StorageClassDeepArchive
}

// headBlob describes an object from its metadata.
func headBlob(key string, head *s3.HeadObjectOutput) Blob {
	return Blob{
		Key:      key,
		Size:     aws.ToInt64(head.ContentLength),
		Modified: aws.ToTime(head.LastModified),
		Version:  Version(aws.ToString(head.ETag)),
		Archived: isArchive(head.StorageClass) || head.ArchiveStatus != "",
	}
}

// listedBlob describes an object from a listing.
func (s *S3) listedBlob(o types.Object) Blob {
	return Blob{
		Key:      strings.TrimPrefix(aws.ToString(o.Key), s.root()),
		Size:     aws.ToInt64(o.Size),
		Modified: aws.ToTime(o.LastModified),
		Version:  Version(aws.ToString(o.ETag)),
		Archived: isArchive(types.StorageClass(o.StorageClass)),
	}
}
