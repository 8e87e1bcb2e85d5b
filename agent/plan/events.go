package plan

import (
	"fmt"
	"slices"
	"strings"
)

// APIServerManifest is the path of the API server's static pod.
const APIServerManifest = apiServerManifest

// KeepEventsInMain changes the plan so that the API server does without this node's member of the
// etcd for events. An API server is not healthy while one of its etcd clusters is away.
func (p *Plan) KeepEventsInMain(member Etcd) error {
	const flag = "etcd-servers-overrides"
	server := p.commandOf(apiServer)
	if server == nil {
		return nil
	}

	all := splitLists(server.values(flag)...)
	others := slices.DeleteFunc(slices.Clone(all), func(override string) bool {
		hasPort := strings.HasSuffix(override, fmt.Sprint(":", member.ClientPort))
		return hasPort && strings.HasPrefix(override, "/events#")
	})
	if len(others) == len(all) {
		return nil
	}
	return server.set(flag, others...)
}
