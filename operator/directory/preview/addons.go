package preview

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
)

// survey is what a preview keeps of the add-ons of one publication.
type survey struct {
	digests map[string]string // of the objects, by their identity
	names   map[string]string // likewise
	objects map[string]objects.Object
	stays   map[string]bool     // the object is never deleted
	hooks   map[string][]hook   // by file
	texts   map[string]string   // the digests of the files' rendered text
	members map[string][]string // the identities of each file's objects, except those that hooks do not wait for
	broken  []error
}

type hook struct {
	objects.Hook
	name string
}

// addonChanges lists the objects that masters would delete, create and change, and the hooks that they would run. The error
// names the files of was that cannot be read.
func addonChanges(was, next directory.Content) (c Changes, unread error) {
	if len(next.Below(addons.StoreDir)) == 0 {
		if len(was.Addons()) > 0 {
			c.Addons = []Change{{Action: Notice, Name: "there are none any more,",
				Note: "so all objects stay; to delete them, publish an empty file such as addons/none.yaml"}}
		}
		return c, nil
	}

	// A file with the same digest can only differ if the configuration fills it in, or if it is a template, which may use any partial.
	sameConfig := was.Digests[directory.ClusterFile] == next.Digests[directory.ClusterFile]
	unchanged := func(path string) bool {
		return sameConfig && was.Digests[path] == next.Digests[path] && !strings.HasSuffix(path, ".tmpl")
	}
	old, now := surveyOf(was, unchanged), surveyOf(next, unchanged)

	for _, id := range differing(old.digests, now.digests) {
		change := Change{Action: actionOf(old.digests, now.digests, id), Name: cmp.Or(now.names[id], old.names[id])}
		switch {
		case change.Action == Changed:
			change.Fields = objectFields(old.objects[id], now.objects[id])
			if fixed := objects.ImmutableChanges(old.objects[id], now.objects[id]); len(fixed) > 0 {
				c.Immutable = append(c.Immutable, change.Name+": "+addons.CannotChange(now.objects[id], fixed))
			}
		case change.Action == Removed && old.stays[id]:
			change.Action, change.Note = Notice, "is in no file any more, but stays"
		case change.Action == Removed && slices.Contains(holdsData, old.objects[id].GetKind()):
			c.Final = append(c.Final, change.Name+" is deleted, and what it holds may go with it")
		case change.Action == Removed && slices.Contains(holdsNodes, old.objects[id].GroupVersionKind().Group):
			c.Final = append(c.Final, change.Name+" is deleted, so Karpenter may end all its nodes at once")
		}
		c.Addons = append(c.Addons, change)
	}

	for _, file := range differing(old.texts, now.texts) {
		action, hooks := "upgrade", now.hooks[file]
		switch {
		case now.texts[file] == "" && !old.shares(file, now):
			action, hooks = "delete", old.hooks[file]
		case !now.shares(file, old):
			action = "install"
		}
		for _, h := range hooks {
			if h.RunsAt(action) {
				c.Addons = append(c.Addons, Change{Action: Notice, Name: file, Note: fmt.Sprintf("has the %s hook %s", action, h.name)})
			}
		}
	}
	c.Addons = deletionsFirst(c.Addons)
	return c, errors.Join(old.broken...)
}

// holdsData are the kinds whose deletion can delete a volume.
var holdsData = []string{"PersistentVolume", "PersistentVolumeClaim", "StatefulSet", "VolumeSnapshot"}

// holdsNodes are the API groups of Karpenter's pools and their classes.
var holdsNodes = []string{"karpenter.sh", "karpenter.k8s.aws"}

// objectFields returns the changed fields of an object. Of a Secret it shows only which: its annotations may have copies of its values.
func objectFields(was, next objects.Object) []Change {
	fields := changedFields(was.Object, next.Object)
	for i, f := range fields {
		if next.GetKind() == "Secret" && f.Name != "type" && !strings.HasPrefix(f.Name, "metadata.labels.") {
			fields[i] = f.hidden()
		}
	}
	return fields
}

func surveyOf(c directory.Content, skip func(path string) bool) survey {
	s := survey{digests: map[string]string{}, names: map[string]string{}, stays: map[string]bool{}, hooks: map[string][]hook{},
		texts: map[string]string{}, members: map[string][]string{}, objects: map[string]objects.Object{}}
	read := c.AddonReader(c.Arches()[0])
	for _, path := range slices.DeleteFunc(c.Addons(), skip) {
		text, err := read(path)
		if err != nil {
			s.broken = append(s.broken, err)
			continue
		}
		all, err := objects.Read(path, []byte(text))
		if err != nil { // the parser's error may repeat a Secret
			s.broken = append(s.broken, fmt.Errorf("%s has a mistake", c.Place(path)))
			continue
		}

		if len(all) > 0 {
			s.texts[path] = digest([]byte(text))
		}
		for _, o := range all {
			s.add(o)
		}
	}
	return s
}

func (s survey) add(o objects.Object) {
	learnSecrets(o)
	if h := o.Hook(); h.Exists() {
		s.hooks[o.File] = append(s.hooks[o.File], hook{h, o.String()})
		return
	}

	id := strings.Join([]string{o.GetKind(), cmp.Or(o.GetNamespace(), "default"), o.GetName(), o.GroupVersionKind().Group}, " ")
	text, _ := json.Marshal(o.Object) // it was decoded from JSON
	annotations := o.GetAnnotations()
	s.digests[id], s.names[id], s.objects[id] = digest(text), o.String(), o
	if o.GetKind() != "Namespace" && o.GetKind() != "CustomResourceDefinition" {
		s.members[o.File] = append(s.members[o.File], id)
	}
	s.stays[id] = addons.NeverDeleted(o.GetKind()) || addons.Kept(annotations)
}

// shares reports whether another survey has one of a file's objects, in whichever file.
func (s survey) shares(file string, other survey) bool {
	return slices.ContainsFunc(s.members[file], func(id string) bool { return other.digests[id] != "" })
}

func digest(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// learnSecrets notes the passwords in an object, which a chart often puts into another object too.
func learnSecrets(o objects.Object) {
	switch o.GetKind() {
	case "Secret":
		values, _, _ := unstructured.NestedStringMap(o.Object, "stringData")
		for key, value := range values {
			learnValue(key, value)
		}
		data, _, _ := unstructured.NestedStringMap(o.Object, "data")
		for key, encoded := range data {
			plain, _ := base64.StdEncoding.DecodeString(encoded) // the API server reports the error
			learnValue(key, string(plain))
		}
	case "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod":
		secret.Learn("", o.Object["spec"])
	}
}

// learnValue notes a value of a Secret. Under any key it is a password if it has a digit or a capital: masking "postgres" would hide too much.
func learnValue(key, value string) {
	secret.Learn(key, value)
	if !strings.Contains(value, "\n") && strings.ContainsFunc(value, func(r rune) bool { return unicode.IsDigit(r) || unicode.IsUpper(r) }) {
		secret.Learn("password", value)
	}
}
