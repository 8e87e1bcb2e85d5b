package doctor

import (
	"context"

	"rekindle/agent/aws"
	"rekindle/internal/egress"
)

// checkProxy tries the node's proxy, its login and its CA. It says nothing on a node without one.
func checkProxy(ctx context.Context, clients *aws.Clients) []Finding {
	proxy, err := clients.TryRoute(ctx)
	switch {
	case proxy == "":
		return nil
	case err == nil:
		return passed("the proxy %s answers", proxy)
	case egress.RefusesHost(err), clients.Route().Fallback != "": // the check of the endpoints knows which hosts this node needs
		return passed("not checked further: %v", err)
	}
	return problem(Failed, egress.Remedy(err), "%v", err)
}
