package mirror

import "testing"

func TestNoHomeDirectoryIsNeeded(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("DOCKER_CONFIG", "")
	if _, err := new(Options).upstream(); err != nil {
		t.Error(err)
	}
}
