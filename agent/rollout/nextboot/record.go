package nextboot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
)

// recordPath exists once an agent has read the store since the machine's boot, or has given up on that.
const recordPath = "/run/rekindle/next-boot.json"

// convictAfter is how often a publication's files must fail before the publication is blamed. One failure may be an outage.
const convictAfter = 2

// record is what the rehearsals have found since the machine's boot.
type record struct {
	Publication string `json:"publication,omitempty"` // the ID of the publication that the other fields are about
	Failures    int    `json:"failures,omitempty"`
	Restarting  bool   `json:"restarting,omitempty"` // the agent restarts to try its files
	Why         string `json:"why,omitempty"`        // why that restart has failed; the next boot attempt reports it

	Failed time.Time `json:"failed,omitzero"` // when it has failed
}

// read returns the record, and whether it exists. A damaged record is empty.
func (r *Rehearsal) read() (found record, exists bool) {
	data, err := r.Host.Read(recordPath)
	if err == nil && json.Unmarshal(data, &found) != nil {
		found = record{}
	}
	return found, err == nil
}

// about returns the record of one publication.
func (r *Rehearsal) about(id string) record {
	if found, _ := r.read(); found.Publication == id {
		return found
	}
	return record{Publication: id}
}

func (r *Rehearsal) write(ctx context.Context, found record) {
	data, _ := json.Marshal(found) // plain values cannot fail
	if err := node.WriteDurably(ctx, r.Host, recordPath, data, 0o600); err != nil {
		r.Logger.Warn("cannot save what the rehearsal of the next boot has found: check for a full /run", "error", err)
	}
}

const correctionHint = "correct those files and publish again, or run `rekindle rollout undo STORE`"

// failure returns the error of a failed apply or boot. It blames the publication only after a repeated failure.
func (found record) failure(why string) error {
	if found.Failures < convictAfter {
		return reasons.Fail(reasons.ChangeFailed, "wait for the second attempt, because the cause may be an outage", errors.New(why))
	}
	return reasons.Fail(reasons.ConfigInvalid, correctionHint, fmt.Errorf("%w: %s", follower.ErrCutOff, why))
}

func explain(paths []string, cause error) string {
	return fmt.Sprintf("with the published %s the agent's next start fails: %s", names(paths), reasons.Message(cause))
}

// maxNames limits how many paths a message names.
const maxNames = 5

func names(paths []string) string {
	if more := len(paths) - maxNames; more > 0 {
		return strings.Join(paths[:maxNames], ", ") + " and " + human.Thousands(more) + " more"
	}
	return strings.Join(paths, ", ")
}
