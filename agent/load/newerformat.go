package load

import (
	"cmp"
	"errors"
	"fmt"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/internal/released"
)

// explainNewerFormat takes an error in reading or planning a publication. If a newer rekindle has published it, the publication probably
// has a setting or a role that this agent does not know. The error then gets the reason AgentTooOld, and names the node's AMI.
func (l *Loader) explainNewerFormat(err error, objects *assets.Store, ami string) error {
	reason, _ := reasons.Of(err)
	unreadable := reason == reasons.ConfigInvalid || reason == reasons.PlanInvalid
	if !unreadable || !released.IsOlder(l.Version, objects.Publisher()) {
		return err
	}

	cause := reasons.Message(err)
	if problems, ok := errors.AsType[config.Problems](err); ok {
		first := problems[0]
		first.Remedy = "" // the remedy assumes a typing error
		cause = first.String() + human.When(len(problems) > 1, fmt.Sprintf(", and %d more", len(problems)-1))
	}
	return reasons.Fail(reasons.AgentTooOld, "", fmt.Errorf("this node's agent, %s on %s, is older than rekindle %s, which has checked "+
		"the publication: %s", l.Version, cmp.Or(ami, "its AMI"), objects.Publisher(), cause))
}
