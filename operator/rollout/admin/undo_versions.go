package admin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// nodesFirst turns an undo into the first step of a downgrade. It starts from the last stable publication, because the masters may not
// start with the settings of the earlier version.
func (s State) nodesFirst(ctx context.Context, u *Undo) (err error) {
	target, earlier := u.Entry, versionsIn(u.Config).Kubernetes
	if stable := s.proved(); len(stable) > 0 && stable[0] != target.ID {
		if u.Entry, err = s.Find(ctx, stable[0]); err != nil {
			return err
		}
		if u.Config, err = u.Cluster(ctx, s.Store); err != nil {
			return err
		}
	}

	u.NodesFirst = true
	u.borrow(target, earlier)
	want := versionsIn(u.Config)
	want.Kubernetes, want.NodeVersion = s.Record.Running.KubernetesVersion(), earlier
	return u.setVersions(want)
}

// keepEtcd names the version of etcd that the members cannot leave. An image of the operator's would stay the old one, so the command
// then refuses the undo.
func (u *Undo) keepEtcd() error {
	c, _ := config.Check("cluster.yaml", u.Config)
	if len(u.Later) == 0 || c.Etcd.Image != "" {
		return nil
	}

	want := versionsIn(u.Config)
	want.Etcd, u.Later = u.Later[0], nil
	return u.setVersions(want)
}

// setVersions edits Config.
func (u *Undo) setVersions(want versions.Server) (err error) {
	has := versionsIn(u.Config)
	for _, s := range []setting{
		{section: "kubernetes", key: "version", was: has.Kubernetes, value: want.Kubernetes},
		{section: "kubernetes", key: "nodeVersion", was: has.NodeVersion, value: want.NodeVersion},
		{section: "etcd", key: "version", was: has.Etcd, value: want.Etcd},
	} {
		if s.was != s.value && err == nil {
			u.Config, err = s.setIn(u.Config)
			u.Edits = append(u.Edits, fmt.Sprintf("%s.%s: %s", s.section, s.key, s.value))
		}
	}

	if err != nil || versionsIn(u.Config) != want {
		return errors.Join(fmt.Errorf("cannot set the versions in cluster.yaml of publication %s: publish them from your directory, "+
			"as docs/guides/upgrade-kubernetes.md says", u.Publication), err)
	}
	return nil
}

// Result returns the publication that the undo makes, for a comparison of its files.
func (u Undo) Result() assets.Entry {
	e := u.Entry
	if len(u.Edits) > 0 {
		at := slices.IndexFunc(e.Objects, func(o assets.Object) bool { return o.Path == storekey.Cluster })
		e.Objects = slices.Clone(e.Objects)
		e.Objects[at].SHA256 = fmt.Sprintf("%x", sha256.Sum256(u.Config))
	}
	return e
}

// setting is a value in a section of cluster.yaml.
type setting struct{ section, key, was, value string }

// setIn returns a cluster.yaml with the value. The file's comments and the types of its other values stay.
func (s setting) setIn(cluster []byte) ([]byte, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(objects.ToUTF8(cluster), &document); err != nil || len(document.Content) == 0 {
		return cluster, err
	}
	section := valueOf(document.Content[0], s.section)
	if section.Tag == "!!null" {
		*section = yaml.Node{Kind: yaml.MappingNode}
	}
	*valueOf(section, s.key) = yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s.value}

	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(&document), encoder.Close())
	return text.Bytes(), err
}

// valueOf returns the value of a mapping's key. It adds an empty mapping for a key that is missing.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	value := &yaml.Node{Kind: yaml.MappingNode}
	mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	return value
}

// versionsIn returns the versions that a cluster.yaml sets.
func versionsIn(cluster []byte) versions.Server {
	c, _ := config.Check("cluster.yaml", cluster) // the command reports the problems
	if c == nil {
		return versions.Server{}
	}
	return versions.Server{Kubernetes: c.Kubernetes.Version, NodeVersion: c.Kubernetes.NodeVersion, Etcd: c.Etcd.Version}
}
