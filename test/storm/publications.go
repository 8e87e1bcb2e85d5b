package storm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"rekindle/agent/config"
	"rekindle/test/lab/region"
	"rekindle/test/storm/drawn"
)

// settings are values for cluster.yaml, by their dotted paths.
type settings map[string]any

var missingRuntime = map[string]any{"runtimes": map[string]string{"nvidia": "/usr/bin/nvidia-container-runtime"}, "defaultRuntime": "nvidia"}

// over returns a configuration file with the settings.
func (s settings) over(file []byte) ([]byte, error) {
	var all map[string]any
	if err := yaml.Unmarshal(file, &all); err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(s)) {
		section, keys := all, strings.Split(path, ".")
		for _, key := range keys[:len(keys)-1] {
			if section[key] == nil {
				section[key] = map[string]any{}
			}
			section = section[key].(map[string]any)
		}
		section[keys[len(keys)-1]] = s[path]
	}
	return yaml.Marshal(all)
}

// publish publishes the directory with these settings. The caller holds s.publishing.
func (s *storm) publish(ctx context.Context, with settings) error {
	data, err := with.over(s.original)
	if err == nil {
		err = os.WriteFile(filepath.Join(s.Assets, "cluster.yaml"), data, 0o644)
	}
	if err != nil {
		return err
	}
	return insist(ctx, "publish", func(ctx context.Context) error { return s.Publish(ctx, append(s.signing(), "--downgrade")...) })
}

// change publishes a good change.
func (s *storm) change(ctx context.Context, edit func(settings) error) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if err := edit(s.settings); err != nil {
		return err
	}
	return s.publish(ctx, s.settings)
}

func publishFlag(path string, least int) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		return s.change(ctx, func(now settings) error {
			now[path] = fmt.Sprint(least + h.Pick)
			return nil
		})
	}
}

// publishIssuer adds an issuer of tokens, or lets the other one sign. Masters of the last release can take these steps too.
func publishIssuer(ctx context.Context, s *storm, _ *Happening) error {
	const path = "kubernetes.serviceAccountIssuers"
	return s.change(ctx, func(now settings) error {
		issuers := []string{"https://kubernetes.default.svc.cluster.local", "https://oidc.example.com/storm"}
		if was, _ := now[path].([]string); slices.Equal(was, issuers) {
			slices.Reverse(issuers)
		}
		now[path] = issuers
		return nil
	})
}

// rotateSecretsKey puts a new KMS key first. The earlier ones stay, because backups need them.
func rotateSecretsKey(ctx context.Context, s *storm, _ *Happening) error {
	if !s.Real {
		return errLeftOut
	}
	return s.change(ctx, func(now settings) error {
		key := s.Cloud.CreateKey()
		key.Allow(region.MasterProfile, "Encrypt", "Decrypt")
		earlier, _ := now["kubernetes.encryptionKeys"].([]string)
		now["kubernetes.encryptionKeys"] = append([]string{key.ARN}, earlier...)
		return nil
	})
}

// verdictWithin is how long the operator waits for the end of a bad publication's roll-out.
const verdictWithin = 4 * time.Minute

// publishBad publishes a mistake, and waits for the verdict. Then the operator undoes it, or publishes the correction.
func publishBad(path string, value any) action {
	return func(ctx context.Context, s *storm, h *Happening) (err error) {
		s.publishing.Lock()
		defer s.publishing.Unlock()
		bad := maps.Clone(s.settings)
		bad[path] = value
		if err := s.publish(ctx, bad); err != nil {
			return err
		}

		waiting, cancel := context.WithTimeout(ctx, verdictWithin)
		defer cancel()
		if said, failed := s.Command(waiting, "rollout", "status", s.store(), "--wait"); failed == nil {
			err = fmt.Errorf("a bad publication has become stable:\n%s", said)
		}

		if h.Pick%2 == 0 {
			_, refused := s.Command(ctx, append([]string{"rollout", "undo", s.store()}, s.signing()...)...)
			h.note(fmt.Sprint("undone: ", refused == nil))
		}
		return errors.Join(err, s.publish(ctx, s.settings))
	}
}

// drawnLasts is how long a drawn publication stays, beyond the event's length, if its roll-out does not end.
const drawnLasts = time.Minute

// publishDrawn publishes a valid setting that may be good or bad, and then the correction. For a third of the picks, a master is lost
// before that.
func publishDrawn(ctx context.Context, s *storm, h *Happening) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	with := func(one drawn.Setting) settings {
		all := maps.Clone(s.settings)
		all[one.Path] = one.Value
		return all
	}
	one := drawn.Draw(uint64(h.Pick), func(one drawn.Setting) bool { return with(one).areValidOver(s.original) })
	text, err := json.Marshal(one.Value)
	if err != nil {
		return err
	}
	h.note(fmt.Sprintf("%s: %s", one.Path, text))
	s.log("it publishes %s", h.Notes[0])
	h.Unstores = strings.HasPrefix(one.Path, "etcd.backup.")

	if err := s.publishAndWatch(ctx, h, with(one)); err != nil {
		return err
	}
	if h.Pick%3 == 0 {
		s.happen(ctx, &Happening{Event: Event{Kind: "terminate-master", Pick: h.Pick / 3}}, terminate(masters, 1))
		pass(ctx, h.Length)
	}
	return s.publish(ctx, s.settings)
}

// publishAndWatch publishes drawn settings, waits for the end of their roll-out, and notes it. The caller holds s.publishing.
func (s *storm) publishAndWatch(ctx context.Context, h *Happening, with settings) error {
	if err := s.publish(ctx, with); err != nil {
		return err
	}

	waiting, cancel := context.WithTimeout(ctx, h.Length+drawnLasts)
	defer cancel()
	_, failed := s.Command(waiting, "rollout", "status", s.store(), "--wait")
	h.note(fmt.Sprint("stable: ", failed == nil))
	return nil
}

// areValidOver reports whether the agent accepts a configuration file with the settings.
func (s settings) areValidOver(file []byte) bool {
	data, err := s.over(file)
	if err != nil {
		return false
	}
	layers, _, problems := config.Read("cluster.yaml", data)
	return problems.Err() == nil && config.ResolveFor("master", layers...).Config != nil && config.ResolveFor("minion", layers...).Config != nil
}

func pause(ctx context.Context, s *storm, h *Happening) error {
	if err := s.run(ctx, "rollout", "pause", s.store()); err != nil {
		return err
	}
	pass(ctx, h.Length)
	return s.run(ctx, "rollout", "resume", s.store())
}

// prune removes all published files that the product does not need. It may refuse that while the store is in trouble.
func prune(ctx context.Context, s *storm, _ *Happening) error {
	return s.run(ctx, "prune", s.store(), "--keep", "0", "--keep-for", "0s")
}
