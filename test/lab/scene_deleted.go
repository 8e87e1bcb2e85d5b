package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rekindle/test/lab/keyspace"
)

const (
	deletedKey    = "/registry/configmaps/shop/prices"
	deletedObject = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"prices","namespace":"shop"},"data":{"tea":"%s"}}`
)

// deleted finds a deleted object with the store alone. It writes to etcd itself, because the stand-in API server does not.
func (s *stage) deleted(ctx context.Context) error {
	client, err := s.etcd.Dial(s.masters()...)
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := s.etcd.AwaitStored(ctx, 1, 1, func(keyspace.Stored) {}); err != nil { // the history begins with the first backup
		return err
	}

	_, errCreate := client.Put(ctx, deletedKey, fmt.Sprintf(deletedObject, "3.50"))
	_, errChange := client.Put(ctx, deletedKey, fmt.Sprintf(deletedObject, "4.20"))
	gone, err := client.Delete(ctx, deletedKey)
	if err := s.told("delete", "the ConfigMap prices is created, changed and deleted", errors.Join(errCreate, errChange, err)); err != nil {
		return err
	}
	if err := s.stored(ctx, &held{State: keyspace.State{Revision: gone.Header.Revision}}); err != nil {
		return err
	}

	err = errors.Join(
		s.typed(ctx, "history -n shop", "deleted  configmaps/prices"),
		s.typed(ctx, fmt.Sprint("history show cm/prices -n shop --at ", gone.Header.Revision-1), `tea: "4.20"`))
	return s.told("history", "the store has each version; with a real API, `rekindle undelete cm/prices -n shop` brings it back", err)
}

// typed runs a command as from a laptop, and shows its output.
func (s *stage) typed(ctx context.Context, command, want string) error {
	said, err := s.region.Command(ctx, append(strings.Fields(command), "--store", s.etcd.Store)...)
	s.line("\n    %s", s.paint(bold, "$ rekindle "+command))
	s.line("    %s\n", strings.ReplaceAll(strings.TrimSpace(said), "\n", "\n    "))
	return errors.Join(err, wrongIf(!strings.Contains(said, want), "%s: its output lacks %q", command, want))
}
