package storm

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// exactWithin is how much a rollback to a time may lack without saying so: two deltas, and a second for their upload.
const exactWithin = 5 * time.Second

// rollBackToTime returns to the time at which it began. The command may refuse that while members are away, across a restore, or
// if nothing was stored around that time.
func rollBackToTime(ctx context.Context, s *storm, h *Happening) error {
	ctx, cancel := context.WithTimeout(ctx, h.Length+2*time.Minute)
	defer cancel()
	then := time.Now()

	pass(ctx, h.Length) // other events end masters meanwhile, so one is picked afterwards
	return hitting(masters, func(ctx context.Context, s *storm, h *Happening, id string) error {
		said, err := s.CommandOn(ctx, id, "etcd", "rollback", "--at", then.UTC().Format(time.RFC3339Nano), "--yes")
		if strings.Contains(said, " is not exact: ") {
			h.note("it says that the time is not exact")
		} else {
			h.ReturnsTo = then.Add(-exactWithin)
		}
		return err
	})(ctx, s, h)
}

// undelete deletes a ConfigMap, finds it in the history, and brings it back. Faults may stop any step, but none may change the object.
func undelete(ctx context.Context, s *storm, h *Happening) error {
	master, err := s.victim(h, masters)
	if err != nil || s.Kubectl == nil {
		return errLeftOut
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	name := fmt.Sprint("deleted-", time.Now().UnixNano())
	got, err := s.deleteAndUndelete(ctx, master.ID, name)
	if err != nil {
		h.note(err.Error())
		return errLeftOut
	}
	if got != name {
		return fmt.Errorf("the ConfigMap %s has returned with %q, want its name", name, got)
	}
	return nil
}

func (s *storm) deleteAndUndelete(ctx context.Context, master, name string) (data string, err error) {
	for _, words := range [][]string{{"create", "configmap", name, "--from-literal=name=" + name}, {"delete", "configmap", name}} {
		if _, err := s.Kubectl(ctx, "", words...); err != nil {
			return "", err
		}
	}

	err = insist(ctx, "the ConfigMap's return", func(ctx context.Context) error {
		said, err := s.Command(ctx, "history", "cm/"+name, "--deleted", "--store", s.store())
		if err != nil || !strings.Contains(said, "deleted  configmaps/") {
			return errors.Join(err, errors.New("the history lacks the deletion"))
		}
		_, err = s.CommandOn(ctx, master, "undelete", "cm/"+name, "-n", "default", "--yes")
		return err
	})
	if err != nil {
		return "", err
	}
	return s.Kubectl(ctx, "", "get", "configmap", name, "-o", "jsonpath={.data.name}")
}
