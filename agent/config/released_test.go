package config

import (
	"testing"

	"rekindle/internal/released"
)

// The configuration fields of every release still exist, with their types.
func TestReleasedFields(t *testing.T) {
	released.Check(t, "configuration field", released.Fields[Config]("yaml"))
}
