package images

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubelet "k8s.io/kubelet/config/v1beta1"

	"rekindle/agent/apply"
)

// pulledDir is where the kubelet records which pods may use an image without pulling it (pkg/kubelet/images/pullmanager).
const pulledDir = "/var/lib/kubelet/image_manager/pulled"

// writePullRecords writes kubelet pull records that allow every pod on the node to use the store's images.
//
// Since 1.35 the kubelet assumes that an image needs credentials if it is pulling it for another pod or once failed to pull it. It then
// insists on a pull even if the image is present. Without a registry, one pod with pull policy Always would make all other pods with that
// image fail. The record prevents this and does not affect other images. The kubelet reads the records at startup, so they are written
// before it starts, including those for images that are imported later.
func (im *Importer) writePullRecords(ctx context.Context, archives []Archive) error {
	ids, err := im.ids(ctx, archives)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		if err := im.writePullRecord(ctx, id, ids[id]); err != nil {
			return fmt.Errorf("image %s: kubelet pull record: %w", ids[id][0], err)
		}
	}
	return nil
}

// ids returns the names of the archives' images, by ID. The IDs of imported archives are cached in the record.
func (im *Importer) ids(ctx context.Context, archives []Archive) (map[string][]string, error) {
	all, updated := map[string][]string{}, false
	for _, a := range archives {
		entry, imported := im.record.Archives[a.SHA256]
		if entry.IDs == nil {
			found, err := im.inspect(a, imported)
			if errors.Is(err, errCompressed) {
				continue // compressed archives are listed only after they are imported
			}
			if err != nil { // containerd may still be able to read it
				im.log("cannot list the images in the archive; writing no kubelet pull records for them", "archive", a.Path, "error", err)
				continue
			}
			if entry.IDs = found; imported {
				im.record.Archives[a.SHA256], updated = entry, true
			}
		}
		for _, name := range slices.Sorted(maps.Keys(entry.IDs)) {
			if id := entry.IDs[name]; id != "" {
				all[id] = append(all[id], name)
			}
		}
	}
	if updated {
		return all, im.record.write(ctx, im.Host)
	}
	return all, nil
}

// writePullRecord allows every pod to use the image with this ID under these names.
func (im *Importer) writePullRecord(ctx context.Context, id string, names []string) error {
	path := pulledDir + "/" + pullRecordName(id)
	var record kubelet.ImagePulledRecord
	data, err := im.Host.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil || json.Unmarshal(data, &record) != nil || record.ImageRef != id {
		record = kubelet.ImagePulledRecord{ImageRef: id}
	}
	record.TypeMeta = metav1.TypeMeta{APIVersion: kubelet.SchemeGroupVersion.String(), Kind: "ImagePulledRecord"}
	changed := false
	for _, name := range names {
		for _, variant := range nameVariants(name) {
			if !record.CredentialMapping[variant].NodePodsAccessible {
				if record.CredentialMapping == nil {
					record.CredentialMapping = map[string]kubelet.ImagePullCredentials{}
				}
				record.CredentialMapping[variant] = kubelet.ImagePullCredentials{NodePodsAccessible: true}
				changed = true
			}
		}
	}
	if !changed {
		return nil
	}
	record.LastUpdatedTime = metav1.NewTime(time.Now())
	if data, err = json.Marshal(record); err != nil {
		return err
	}
	if err := im.Host.MkdirAll(pulledDir); err != nil {
		return err
	}
	_, err = im.Host.Write(ctx, apply.File{Path: path, Mode: 0o600, Content: data})
	return err
}

// nameVariants returns the ways in which a pod may write an image's name, without tag and digest.
func nameVariants(name string) []string {
	name, _, _ = strings.Cut(name, "@")
	if i := strings.LastIndexByte(name, ':'); i > strings.LastIndexByte(name, '/') {
		name = name[:i]
	}
	all := []string{name}
	if short, ok := strings.CutPrefix(name, dockerHub); ok {
		all = append(all, short)
		if shortest, ok := strings.CutPrefix(short, library); ok {
			all = append(all, dockerHub+shortest, shortest)
		}
	}
	return all
}

// pullRecordName returns the file name of an image's pull record.
func pullRecordName(id string) string { return fmt.Sprintf("sha256-%x", sha256.Sum256([]byte(id))) }
