package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"rekindle/internal/osfile"
)

// Offer is an archive of another publication than the node's own.
type Offer struct {
	Archive                             // the file exists once Fetch has returned
	Name    string                      // its path in the publication
	Size    int64                       // bytes
	Fetch   func(context.Context) error // does nothing if the file exists
}

// ErrOwnFirst means that the node still imports its own archives. Their images are unknown until then, and more urgent.
var ErrOwnFirst = errors.New("the node's own images are not imported yet")

// errNeedsTurn means that an offer could disturb what runs on the node.
var errNeedsTurn = errors.New("it is imported in this node's turn")

// Additional imports archives beside the node's own, without a turn. It is not safe for concurrent use.
type Additional struct {
	Importer
	Own   func() ([]Archive, error)
	Space func(dir string) (osfile.Space, error)

	listed map[string]map[string]string // the offers' image IDs by name, by the archive's digest
}

// Take imports the offers that move no tag of the node's own, and removes the images of earlier offers. One offer's failure does not
// stop the others.
func (ad *Additional) Take(ctx context.Context, offers []Offer) error {
	if _, err := ad.Run.list(ctx); err != nil { // waiting for containerd under the lock would delay a boot
		return errors.Join(ErrOwnFirst, err)
	}

	var missing []Offer
	err := ad.inState(ctx, func(own []Archive, present []image) error {
		var kept []Archive
		for _, o := range offers {
			if ad.complete(o.Archive, present) {
				kept = append(kept, o.Archive)
			} else {
				missing = append(missing, o)
			}
		}
		return ad.keepOnly(ctx, own, kept, present)
	})
	if err != nil {
		return err
	}

	var errs []error
	for _, o := range missing {
		err := ad.add(ctx, o)
		if errors.Is(err, errNeedsTurn) {
			ad.log("an image archive of the add-ons' publication waits", "archive", o.Name, "why", err)
		} else if err != nil {
			errs = append(errs, fmt.Errorf("image archive %s: %w", o.Name, err))
		}
	}
	return errors.Join(errs...)
}

// inState calls do under the importers' lock, with the node's own archives and containerd's images.
func (ad *Additional) inState(ctx context.Context, do func(own []Archive, present []image) error) error {
	unlock, err := ad.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	own, err := ad.Own()
	if err != nil {
		return err
	}
	if ad.record, err = readRecord(ad.Host); err != nil {
		return err
	}
	present, err := ad.Run.list(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(own, func(a Archive) bool { return !ad.complete(a, present) }) {
		return ErrOwnFirst
	}
	return do(own, present)
}

// keepOnly makes kept the additional archives, and removes the images of the others.
func (ad *Additional) keepOnly(ctx context.Context, own, kept []Archive, present []image) error {
	if slices.Equal(kept, ad.record.Additional) {
		return nil
	}

	ad.record.Additional = kept
	if err := ad.record.write(ctx, ad.Host); err != nil || len(own) == 0 { // as in Sync, a node without archives removes nothing
		return err
	}
	_, err := ad.removeObsolete(ctx, own, present)
	return err
}

// add imports one offer. It holds no lock while it downloads, so a slow store does not delay the node's own imports.
func (ad *Additional) add(ctx context.Context, o Offer) error {
	check := func(own []Archive, present []image) error { return ad.checkTags(ad.listed[o.SHA256], own, present) }
	if err := errors.Join(ad.checkRoom(o), ad.inState(ctx, check)); err != nil { // an offer that was refused is not fetched again
		return err
	}
	if err := ad.fetch(ctx, o); err != nil {
		return err
	}

	return ad.inState(ctx, func(own []Archive, present []image) error {
		if err := check(own, present); err != nil {
			return err
		}

		ad.record.Additional = append(ad.record.Additional, o.Archive)
		if _, err := ad.importAll(ctx, []Archive{o.Archive}, slices.Concat(own, ad.record.Additional)); err != nil {
			return err
		}
		return ad.writePullRecords(ctx, []Archive{o.Archive})
	})
}

// fetch downloads an offer, and lists its images.
func (ad *Additional) fetch(ctx context.Context, o Offer) error {
	if err := o.Fetch(ctx); err != nil {
		return err
	}
	ids, err := ad.inspect(o.Archive, true)
	if err != nil {
		return err
	}

	if ad.listed == nil {
		ad.listed = map[string]map[string]string{}
	}
	ad.listed[o.SHA256] = ids
	return nil
}

// checkTags refuses images whose names containerd has already, unless an archive in use has the same image under that name.
func (ad *Additional) checkTags(ids map[string]string, own []Archive, present []image) error {
	inUse := slices.Concat(own, ad.record.Additional)
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		same := func(a Archive) bool { return ids[name] != "" && ad.record.Archives[a.SHA256].IDs[name] == ids[name] }
		if find(present, name) != nil && !slices.ContainsFunc(inUse, same) {
			return fmt.Errorf("it may move the tag %s, so %w", name, errNeedsTurn)
		}
	}
	return nil
}

const (
	containerdDir = "/var/lib/containerd"
	// roomFactor estimates the room that an archive takes: itself, its layers, and their unpacked files.
	roomFactor = 5
	// reservePercent of the disk stays free. By default the kubelet evicts pods below it (imagefs.available).
	reservePercent = 15
)

// checkRoom refuses an offer that could cause evictions, which would hit all nodes at once.
func (ad *Additional) checkRoom(o Offer) error {
	dir, err := ad.Host.Path(containerdDir)
	if err != nil {
		return err
	}
	space, err := ad.Space(dir)
	if errors.Is(err, fs.ErrNotExist) {
		space, err = ad.Space(ad.Host.Root())
	}

	if err == nil && space.Free-roomFactor*o.Size < space.Total/100*reservePercent {
		return fmt.Errorf("it may leave less than %d%% of %s free, so %w", reservePercent, containerdDir, errNeedsTurn)
	}
	return err
}
