package aws

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// silentFor is how long S3 may take for its first answer before the operator is told.
const silentFor = 4 * time.Second

// firstContact says once why S3 has not answered yet. The retries above it take minutes, and end with an error of their own.
type firstContact struct {
	next    aws.HTTPClient
	logger  *slog.Logger
	settled atomic.Bool // S3 has answered, or the operator knows
}

// Do implements aws.HTTPClient.
func (f *firstContact) Do(request *http.Request) (*http.Response, error) {
	if f.settled.Load() {
		return f.next.Do(request)
	}

	host := request.URL.Host
	tell := func(why string) {
		if !f.settled.Swap(true) {
			f.logger.Warn("the store is unreachable, retrying; check the endpoint, the route, the proxy and its CA", "host", host, "error", why)
		}
	}
	defer time.AfterFunc(silentFor, func() { tell("no answer within " + silentFor.String()) }).Stop()

	response, err := f.next.Do(request)
	if err == nil {
		f.settled.Store(true)
	} else if request.Context().Err() == nil {
		tell(cmp.Or(errors.Unwrap(err), err).Error()) // without the URL
	}
	return response, err
}
