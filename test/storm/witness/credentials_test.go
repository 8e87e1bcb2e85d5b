package witness

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
)

func TestGivesUpOnADeadAddressAsClientGoDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dead := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		credentials, start := Credentials{Config: &rest.Config{}}, time.Now()
		_, err := credentials.To("api", dead).Dial(t.Context(), "tcp", "api")
		if took := time.Since(start); err == nil || took != 30*time.Second {
			t.Errorf("got %v after %s, want an error after 30s", err, took)
		}
	})
}
