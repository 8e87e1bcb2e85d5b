package storm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rekindle/agent/status/reasons"
	"rekindle/test/storm/witness/wait"
)

func addonConfigMap(name, version string) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {version: %s}}\n", name, version)
}

// publishRefusedAddon installs an add-on, publishes an upgrade that has a mistake, and takes that back.
func publishRefusedAddon(ctx context.Context, s *storm, _ *Happening) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()

	good := addonConfigMap("storm-addon", "old")
	if err := s.publishAddon(ctx, good); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, verdictWithin)
	defer cancel()
	if _, err := s.Command(waiting, "rollout", "status", s.store(), "--wait", "--addons"); err != nil {
		return errLeftOut // other faults hold the roll-out up
	}

	changed := addonConfigMap("storm-addon", "new")
	mistake := addonConfigMap("No_Name", "new")
	if !s.Real { // the stand-in validates nothing
		mistake = changed
	}
	if err := s.publishAddon(ctx, changed+mistake); err != nil {
		return err
	}

	verdict := s.judgeRefusal(waiting)
	if err := s.publishAddon(ctx, good); err != nil {
		return err
	}
	return verdict
}

// publishAddon publishes the storm's add-on. The caller holds s.publishing.
func (s *storm) publishAddon(ctx context.Context, text string) error {
	dir := filepath.Join(s.Assets, "addons")
	err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "storm.yaml"), []byte(text), 0o644))
	if err != nil {
		return err
	}
	return s.publish(ctx, s.settings)
}

// judgeRefusal waits until a master reports the refused upgrade, and returns what is wrong then.
func (s *storm) judgeRefusal(ctx context.Context) error {
	var said string
	err := wait.For(ctx, "the refusal", func() (err error) {
		said, err = s.Command(ctx, "status", s.store())
		if !strings.Contains(said, string(reasons.AddonFailed)+": addons/storm.yaml") {
			return errors.Join(err, errors.New("no master reports it"))
		}
		return nil
	})
	if err != nil {
		return errLeftOut
	}
	if strings.HasPrefix(said, "HEALTHY") {
		return errors.New("the status says HEALTHY while an add-on is refused")
	}
	if s.Kubectl == nil {
		return nil
	}

	// Other faults may keep the API from answering, or roll the object away.
	version, _ := s.Kubectl(ctx, "", "get", "configmap", "storm-addon", "-o", "jsonpath={.data.version}")
	if version == "new" {
		return errors.New("a refused upgrade has changed an object of its add-on")
	}
	return nil
}
