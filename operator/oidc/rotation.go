package oidc

import (
	"context"
	"fmt"
	"strings"

	"rekindle/agent/pki"
)

// WhilePublished takes a step in the rotation of the tokens' keys. It publishes them before as well, so that no key signs unless STS can
// know it. New keys are RSA, because the issuer's discovery document names only RS256.
func WhilePublished(ctx context.Context, caStore *pki.CAStore, keepAlgorithm bool, publish func(place string) error, step func() error) error {
	place, err := Place(ctx, caStore.Records)
	if err != nil {
		return err
	}
	if place == "" {
		return step()
	}

	if !keepAlgorithm && !strings.HasPrefix(caStore.Algorithm, "RSA") {
		caStore.Algorithm = "RSA-2048"
	}
	if err := publish(place); err != nil {
		return fmt.Errorf("nothing was done, because IRSA would break: %w (`rekindle pki publish --to none` ends the publishing)", err)
	}
	if err := step(); err != nil {
		return err
	}
	if err := publish(place); err != nil {
		return fmt.Errorf("the step is done, but its keys are not published: %w; run `rekindle pki publish`", err)
	}
	return nil
}
