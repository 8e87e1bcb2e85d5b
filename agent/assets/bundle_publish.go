package assets

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"aead.dev/minisign"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

// split returns the publication's objects that are in the file, and those that the store must have. Each digest occurs once.
func (b *Bundle) split() (carried, expected *Manifest) {
	carried, expected = new(Manifest), new(Manifest)
	for _, o := range (Base{}).lacks(b.Manifest).Objects {
		if b.objects[o.SHA256] != nil {
			carried.Objects = append(carried.Objects, o)
		} else {
			expected.Objects = append(expected.Objects, o)
		}
	}
	return carried, expected
}

// Verify reads the bundle's objects, and compares them with its manifest. progress may be nil.
func (b *Bundle) Verify(ctx context.Context, progress func(Progress)) error {
	carried, _ := b.split()
	report := StartPhase(progress, "verify", carried.Total())
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))

	for _, o := range carried.Objects {
		content := b.objects[o.SHA256]
		for i := range o.Chunks {
			group.Go(func() error {
				digest := chosenDigest()
				h := digest.new()
				offset, length := chunkSpan(o.Size, i)
				if err := hashRange(ctx, content, offset, length, h); err != nil && content.Size() == o.Size {
					return err
				}
				if digest.verify(h, o, i) != nil {
					return damagedf("%s does not have its digest", o.Path)
				}
				report(length)
				return nil
			})
		}
	}
	return group.Wait()
}

// Publish is Publish for a verified bundle. options needs no key and no Dir. Nothing is written unless the bundle belongs to the store,
// is newer than its publication, and is complete with it. Publishing it again completes an interrupted run, and repairs lost objects.
func (b *Bundle) Publish(ctx context.Context, options PublishOptions) (result Result, err error) {
	defer func() { err = withAdvice(err, "run rekindle publish again") }()
	for i, key := range b.header.Keys {
		options.carried = append(options.carried, signingKey{key, func([]byte) []byte { return []byte(b.signed.Signatures[i]) }})
	}
	before, err := b.checkFit(ctx, options)
	if err != nil {
		return result, err
	}
	cluster, err := b.Cluster(ctx, options.Target)
	if err == nil && options.Approve != nil {
		err = options.Approve(b.Manifest)
	}
	if err != nil {
		return result, err
	}

	result = Result{Objects: len(b.Manifest.Objects), Bytes: b.Manifest.Total()}
	carried, expected := b.split()
	who := readersOf(ctx, options.Target, b.Manifest.Objects, before)
	if err := upload(ctx, b.content, options, carried, who, &result); err != nil {
		return result, err
	}
	if result.AddonsExposed, err = who.mark(ctx, options); err != nil {
		return result, err
	}
	if err := b.linkTo(ctx, options, before); err != nil {
		return result, err
	}

	afterPrune := func(ctx context.Context) error {
		return errors.Join(upload(ctx, b.content, options, carried, who, &result), CheckStored(ctx, options, expected))
	}
	err = write(ctx, options, b.signed.Manifest, draft{objects: b.Manifest.Objects, cluster: cluster, upload: afterPrune}, before, &result)
	return result, err
}

// linkTo dates the bundle's arrival. It keeps the store's publication in the history, and bootable.
func (b *Bundle) linkTo(ctx context.Context, options PublishOptions, before targetState) error {
	previous := before.publication.ID
	if previous == b.Publication.ID {
		return nil
	}
	arrival := time.Now().UTC().Format(time.RFC3339) + " " + options.Origin.Author
	if err := replace(ctx, options.Target, storekey.Arrival(b.Publication.ID), []byte(arrival), always); err != nil || previous == "" {
		return err
	}

	warnings, err := carrySignatures(ctx, options, before)
	if err != nil {
		return fmt.Errorf("signature: %w", err)
	}
	options.warn(warnings...)
	return replace(ctx, options.Target, storekey.Previous(b.Publication.ID), []byte(previous), always)
}

// checkFit reads the store's state, and refuses a bundle that does not continue it.
func (b *Bundle) checkFit(ctx context.Context, options PublishOptions) (targetState, error) {
	before, err := readTargetState(ctx, options)
	if errors.Is(err, ErrUnsigned) {
		return before, fmt.Errorf("%w: the store is signed, and the bundle is not: make it with --sign", ErrForeign)
	}
	if err != nil {
		return before, err
	}
	if err := checkSameKey(ctx, options, before); err != nil {
		return before, err
	}
	if err := b.checkOrder(before.publication, options.After); err != nil {
		return before, err
	}

	if err := b.checkWayBack(ctx, options, before); err != nil {
		return before, err
	}

	_, expected := b.split()
	err = CheckStored(ctx, options, expected)
	switch {
	case isNotFound(err) && b.isUndo():
		return before, fmt.Errorf("%w: the store lacks files of publication %s: make a new bundle of that directory", ErrIncomplete, b.header.Since)
	case isNotFound(err):
		return before, fmt.Errorf("%w: it leaves out the files of publication %s, and the store lacks some: "+
			"publish that bundle first, or make one without --since", ErrIncomplete, b.header.Since)
	}
	return before, err
}

// checkSameKey lets a bundle follow only a publication that one of its keys has signed. A lost manifest leaves only the key's ID.
func checkSameKey(ctx context.Context, options PublishOptions, before targetState) (err error) {
	id, signed := signerOf(before.signature)
	if !signed {
		return nil
	}

	keys := options.publicKeys()
	same := slices.ContainsFunc(keys, func(key minisign.PublicKey) bool { return key.ID() == id })
	if before.parsed != nil {
		same, err = isSignedBy(ctx, options.Target, before.manifest, keys...)
	}
	if err != nil || same {
		return err
	}
	return fmt.Errorf("%w: its key is %016X, and the store's is %016X: make it with that key; to change keys, give both", ErrForeign, keys[0].ID(), id)
}

// checkOrder refuses what nodes would take for an old manifest that somebody has put back. highest is the serial that the masters know.
func (b *Bundle) checkOrder(newest Publication, highest int) error {
	own := b.Publication
	switch {
	case newest.ID == own.ID:
		return nil
	case own.Serial <= newest.Serial || own.Serial < highest:
		return fmt.Errorf("%w: it is %s of %s, and the store has reached %d: to go back, publish the last bundle with --undo; "+
			"otherwise make a new bundle, with the last one as --since", ErrOlder, own, human.Time(own.Time), max(newest.Serial, highest))
	case b.isUndo() && newest.ID != sha256Of(b.header.Publication.Manifest):
		return errors.New("there is nothing to undo: this bundle is not the store's newest publication")
	}
	return nil
}

// checkWayBack lets an undo return only to what its bundle has replaced. Its --since may have been undone itself, or never have arrived.
func (b *Bundle) checkWayBack(ctx context.Context, options PublishOptions, before targetState) (err error) {
	if b.header.Undo == nil || before.parsed == nil || before.publication.ID == b.Publication.ID {
		return nil
	}
	back, err := ParseManifest(b.header.Undo.Manifest)
	if err != nil {
		return damagedf("%v", err)
	}
	if !b.isUndo() {
		if !before.has(back.Objects) {
			options.warn(fmt.Sprintf("--undo will not work: the bundle was made since publication %s, and the store is at %s", b.header.Since, before.publication))
		}
		return nil
	}

	var replaced targetState
	if previous := before.parsed.label.previous; previous != "" {
		replaced.parsed, _, err = readPublication(ctx, options.Target, previous)
	}
	if err != nil || replaced.has(back.Objects) {
		return err
	}
	return fmt.Errorf("its way back leads to publication %s, which is not what it has replaced: make a new bundle of the earlier directory", b.header.Since)
}
