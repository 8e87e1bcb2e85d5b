//go:build kubernetes

package main

import (
	"context"
	"errors"
	"strconv"

	"rekindle/test/storm/witness"
)

// witnessed does something beside witnesses, and logs their figures. It fails if data is lost, or if the status hides their suffering.
func (w *world) witnessed(ctx context.Context, o witness.Options, do func(context.Context) error) (witness.Testimony, error) {
	group, err := witness.Start(ctx, o)
	if err != nil {
		return witness.Testimony{}, err
	}
	if err = do(ctx); err == nil {
		err = group.Await(ctx)
	}

	seen := group.Stop()
	w.Logf("measured: %s", seen)
	return seen, errors.Join(err, seen.Consistent(), seen.Admitted())
}

// unnoticed returns a step that fails the test if any of the cluster's users notices the work. The later steps still run.
func unnoticed(work func(context.Context, *world) error) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		seen, err := w.witnessed(ctx, w.Users(), func(ctx context.Context) error { return work(ctx, w) })
		w.complaints = errors.Join(w.complaints, seen.Unharmed())
		return err
	}
}

// whileWriting is witnessed for a fault, which the API's clients may notice.
func (w *world) whileWriting(ctx context.Context, happens func(context.Context) error) error {
	_, err := w.witnessed(ctx, w.Clients(), happens)
	return err
}

// lost returns the acknowledged writes of stopped witnesses that the cluster lacks.
func (w *world) lost(ctx context.Context, seen witness.Testimony) ([]witness.Operation, error) {
	text, err := w.Kubectl(ctx, "get", "--namespace", witness.Namespace, "configmap", seen.Object, "-o", "jsonpath={.data.number}")
	if err != nil {
		return nil, err
	}
	number, err := strconv.Atoi(text)
	return seen.Beyond(number), err
}
