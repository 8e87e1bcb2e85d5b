package rollback

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/versions"
)

// explainVersion says what the backup's version of Kubernetes means. It returns the version that the masters may go back to, or "".
func (c *Command) explainVersion(ctx context.Context, to backup.Entry) (wayBack string) {
	runs, errRuns := versions.Read(ctx, c.Store)
	wrote, err := backup.KubernetesAt(ctx, c.Store, c.Backups.Entries, to)
	if err = errors.Join(err, errRuns); err != nil {
		c.Printf("warning: the masters keep their version of Kubernetes, because that of the backup is unknown: %v", err)
		return ""
	}

	behind := runs.MinorsBehind(wrote)
	both := fmt.Sprintf("Kubernetes %s wrote that state, and the masters run %s.", wrote, runs.KubernetesVersion())
	switch {
	case runs.KubernetesVersion() == "" || c.Operator.Cluster != "main":
	case behind == 0:
		c.Printf("The masters keep Kubernetes %s: no backup records another minor version for that state.", runs.KubernetesVersion())
	case behind == 1:
		c.Printf("%s For a day, they take that version if it is published: see docs/guides/upgrade-kubernetes.md.", both)
		c.Printf("Once they have, upgrade them again before you undo the rollback.")
		return wrote
	case behind < 0:
		c.Printf("warning: %s They may not read all of it, or drop fields: publish %s first.", both, wrote)
	default:
		c.Printf("warning: %s They may not read all of it, and cannot go back so far.", both)
	}
	return ""
}
