package apply

import (
	"context"
	"strings"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/status/reasons"
)

// returnWithin is how long a way back waits for a reference whose last content is on the disk. More prolongs the publication's harm.
const returnWithin = 10 * time.Second

// sourceOf names what a file's content is made from, or returns "" if the plan has the content.
func sourceOf(f plan.File) string { return strings.TrimSpace(string(f.From) + " " + f.KMS) }

// readReference returns the content of a file that has a reference.
func (a *pass) readReference(ctx context.Context, f plan.File) ([]byte, error) {
	limit := a.limit.Assets
	last, hasLast := a.lastContent(f)
	if hasLast {
		limit = returnWithin
	}
	reading, done := withWait(ctx, limit, "read "+string(f.From), "the content of "+f.Path)
	defer done()

	content, err := a.Secrets.Read(reading, string(f.From))
	switch {
	case err != nil && hasLast && ctx.Err() == nil:
		a.log.Warn("the way back keeps a file as it is, because its reference does not answer", "path", f.Path, "error", err)
		return last, nil
	case err != nil || f.KMS == "":
		return content, err
	}

	content, err = encryption.WithKMS(content, f.KMS)
	return content, reasons.Fail(reasons.PlanInvalid, "", err)
}

// lastContent returns what an earlier apply has made from the same reference, if a way back may use that.
func (a *pass) lastContent(f plan.File) ([]byte, bool) {
	owned := a.old.Files[f.Path]
	if !a.Returning || owned.Source != sourceOf(f) {
		return nil, false
	}
	content, err := a.Host.Read(f.Path)
	return content, err == nil && hexSum(content) == owned.SHA256
}
