package addons

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/status"
)

// Suspend is the annotation with which an operator makes the masters leave an add-on alone. It counts
// on any of the add-on's objects, because a webhook may block changes of all others.
const Suspend = "rekindle/suspend"

// observe reads the objects of the inventory, and stops the add-ons that are suspended or may be.
func (r *round) observe(ctx context.Context) error {
	var unread []string
	for _, e := range r.inventory.sorted() {
		live, _, err := r.live(ctx, e)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errGone), lacksService(err): // the add-on itself may have to serve it
		case err != nil:
			r.result(e.file).fail(fmt.Errorf("%s: %s: reading it: %w", e.file, e, err))
			unread = append(unread, e.file)
		case live.GetAnnotations()[Suspend] == "true":
			r.suspend(e)
		default:
			r.down[addonOf(e.file)] = r.down[addonOf(e.file)] || podsOf(live).areDown()
		}
	}

	for _, file := range unread {
		r.stopFailed(file)
	}
	return nil
}

func (r *round) suspend(by entry) {
	note := fmt.Sprintf("%s is suspended; to resume it, run `%s %s-`",
		addonOf(by.file), by.kubectl("annotate"), Suspend)

	r.result(by.file) // the file may be gone
	r.stop(addonOf(by.file), stop{state: status.AddonSuspended, note: note})
}

// kubectl returns the command for a verb on the entry's object.
func (e entry) kubectl(verb string) string {
	return kubectl(verb, e.kind.GroupKind(), e.namespace, e.name)
}

func kubectl(verb string, kind schema.GroupKind, namespace, name string) string {
	if namespace != "" {
		verb = "-n " + namespace + " " + verb
	}
	return fmt.Sprintf("kubectl %s %s %s", verb, strings.ToLower(kind.String()), name)
}
