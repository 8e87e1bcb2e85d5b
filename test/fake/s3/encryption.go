package s3

import (
	"net/http"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v3"
)

// encryptions answers with the encryption headers that an object was written with, which the gateway forgets. As in S3, a write without
// them inherits nothing (https://docs.aws.amazon.com/AmazonS3/latest/userguide/specifying-kms-encryption.html). Unlike S3, it does not
// turn an alias into an ARN, and knows only objects that were written in one request.
type encryptions struct {
	writes sync.Map // path and ETag -> Request
}

// answer adds the headers to a response.
func (e *encryptions) answer(c fiber.Ctx, q Request) {
	etag := strings.Trim(c.GetRespHeader("ETag"), `"`)
	if etag == "" || c.Response().StatusCode() >= http.StatusMultipleChoices {
		return
	}

	object := q.Path + " " + etag
	switch {
	case q.Method != http.MethodPut:
	case q.Encryption == "":
		e.writes.Delete(object)
	default:
		e.writes.Store(object, q)
	}

	if found, ok := e.writes.Load(object); ok {
		write := found.(Request)
		c.Set("X-Amz-Server-Side-Encryption", write.Encryption)
		c.Set("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", write.KMSKey)
	}
}
