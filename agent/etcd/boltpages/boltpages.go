// Package boltpages validates a bbolt file before bbolt opens it. bbolt trusts what it reads. On a damaged page it may panic in one of its
// own goroutines and crash the agent, loop forever, or count four billion pages that do not exist.
package boltpages

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"os"

	"rekindle/internal/osfile"
)

// The layout is that of version 2: https://github.com/etcd-io/bbolt/tree/v1.4.3/internal/common
const (
	pageHeader  = 16 // id uint64, flags uint16, count uint16, overflow uint32
	element     = 16 // branch: pos, ksize uint32, page uint64; leaf: flags, pos, ksize, vsize uint32
	bucketValue = 16 // root uint64, sequence uint64; a root of 0 is followed by the only page
	metaLength  = 64

	branchPage, leafPage, freelistPage = 0x01, 0x02, 0x10

	boltMagic, boltVersion = 0xED0CDAED, 2
	noFreelist             = 1<<64 - 1
	deepest                = 64 // more levels than any tree has
)

// pages is a memory-mapped database file.
type pages struct {
	data []byte
	size uint64   // of a page
	high uint64   // pages that are or were in use
	seen []uint64 // one bit per page
}

// Damage is the error for corrupt pages.
type Damage string

func (d Damage) Error() string { return string(d) }

// Check verifies that bbolt can open a database file. It returns a Damage or a system error. If the disk may be failing, read the file
// first, because a read error on a mapped file raises a signal.
func Check(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.Size() < 2*512 {
		return Damage(fmt.Sprintf("it has %d bytes", info.Size()))
	}
	return osfile.Map(file, info.Size(), func(data []byte) error {
		if err := walk(data); err != nil {
			return Damage(err.Error()) // copy the text, since the error may refer to the mapping
		}
		return nil
	})
}

// walk checks every page that is reachable from the root.
func walk(data []byte) error {
	meta, size, err := newestMeta(data)
	if err != nil {
		return err
	}
	p := &pages{data: data, size: uint64(size), high: binary.LittleEndian.Uint64(meta[40:])}
	if p.high < 2 || p.high > uint64(len(data))/p.size {
		return fmt.Errorf("it ends after %d bytes, and has %d pages of %d", len(data), p.high, p.size)
	}
	p.seen = make([]uint64, p.high/64+1)
	p.seen[0] = 3 // the two metas
	if list := binary.LittleEndian.Uint64(meta[32:]); list != noFreelist {
		if err := p.freelist(list); err != nil {
			return err
		}
	}
	return p.tree(binary.LittleEndian.Uint64(meta[16:]), new(order), 0)
}

// newestMeta finds the valid meta page of the last transaction, as bbolt does. The second meta page is at the page size given by the
// first or, if the first is torn, at one of the common page sizes.
func newestMeta(data []byte) (newest []byte, size int, err error) {
	var last uint64
	sizes := []int{512, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14, 1 << 15, 1 << 16}
	if meta, own := metaAt(data, 0); meta != nil {
		newest, size, last = meta, own, binary.LittleEndian.Uint64(meta[48:])
		sizes = []int{own}
	}
	for _, at := range sizes {
		meta, own := metaAt(data, at)
		if meta == nil || own != at {
			continue
		}
		if id := binary.LittleEndian.Uint64(meta[48:]); newest == nil || id > last {
			newest, size, last = meta, own, id
		}
	}
	if newest == nil {
		return nil, 0, errors.New("neither of its two meta pages is valid")
	}
	return newest, size, nil
}

func metaAt(data []byte, at int) (meta []byte, size int) {
	if at+pageHeader+metaLength > len(data) {
		return nil, 0
	}
	meta = data[at+pageHeader:][:metaLength]
	h := fnv.New64a()
	h.Write(meta[:56])
	size = int(binary.LittleEndian.Uint32(meta[8:]))
	if binary.LittleEndian.Uint32(meta) != boltMagic || binary.LittleEndian.Uint32(meta[4:]) != boltVersion ||
		binary.LittleEndian.Uint64(meta[56:]) != h.Sum64() || size < 512 || size > 1<<16 || size&(size-1) != 0 {
		return nil, 0
	}
	return meta, size
}

// page returns a page with its overflow. It fails if the page was already visited.
func (p *pages) page(id uint64) (page []byte, flags, count int, err error) {
	if id < 2 || id >= p.high {
		return nil, 0, 0, fmt.Errorf("page %d is out of bounds (2 to %d)", id, p.high)
	}
	page = p.data[id*p.size:]
	flags, count = int(binary.LittleEndian.Uint16(page[8:])), int(binary.LittleEndian.Uint16(page[10:]))
	more := uint64(binary.LittleEndian.Uint32(page[12:]))
	if own := binary.LittleEndian.Uint64(page); own != id {
		return nil, 0, 0, fmt.Errorf("page %d says that it is page %d", id, own)
	}
	if more >= p.high-id {
		return nil, 0, 0, fmt.Errorf("page %d overflows to %d pages, and the last is %d", id, more, p.high-1)
	}
	for i := id; i <= id+more; i++ {
		if p.seen[i/64]&(1<<(i%64)) != 0 {
			return nil, 0, 0, fmt.Errorf("page %d is referred to twice", i)
		}
		p.seen[i/64] |= 1 << (i % 64)
	}
	return page[:(more+1)*p.size], flags, count, nil
}

// order checks that keys ascend during a tree walk.
type order struct {
	last  []byte // nil: at the beginning
	equal bool   // the next key may equal last, because it is the first key under a branch key
}

func (o *order) next(key []byte, ofBranch bool) error {
	if c := bytes.Compare(o.last, key); o.last != nil && (c > 0 || c == 0 && !o.equal) {
		return fmt.Errorf("key %x is not below %x", o.last, key)
	}
	o.last, o.equal = key, ofBranch
	return nil
}

// tree checks the subtree at page id. Its keys must follow those already visited.
func (p *pages) tree(id uint64, walk *order, depth int) error {
	page, flags, count, err := p.page(id)
	if err != nil {
		return err
	}
	if depth > deepest {
		return fmt.Errorf("page %d: more than %d levels", id, deepest)
	}
	switch flags {
	case leafPage:
		err = p.leaf(page, count, walk, depth)
	case branchPage:
		err = p.branch(page, count, walk, depth)
	default:
		err = fmt.Errorf("unexpected page type %#x", flags)
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

func (p *pages) branch(page []byte, count int, walk *order, depth int) error {
	if count == 0 {
		return errors.New("a branch without leaves")
	}
	for i := range count {
		e, key, err := elementOf(page, i, 0, 4)
		if err != nil {
			return err
		}
		walk.equal = walk.equal && i == 0
		if err := walk.next(key, true); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		if err := p.tree(binary.LittleEndian.Uint64(e[8:]), walk, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (p *pages) leaf(page []byte, count int, walk *order, depth int) error {
	for i := range count {
		e, both, err := elementOf(page, i, 4, 8, 12)
		if err != nil {
			return err
		}
		key, value := both[:binary.LittleEndian.Uint32(e[8:])], both[binary.LittleEndian.Uint32(e[8:]):]
		if err := walk.next(key, false); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		if binary.LittleEndian.Uint32(e)&1 != 0 {
			if err := p.bucket(value, depth); err != nil {
				return fmt.Errorf("bucket %q: %w", key, err)
			}
		}
	}
	return nil
}

// elementOf returns element i and its content. pos and sizes are the offsets of the element's position and length fields.
func elementOf(page []byte, i, pos int, sizes ...int) (e, content []byte, err error) {
	at := pageHeader + i*element
	if at+element > len(page) {
		return nil, nil, fmt.Errorf("it has no room for element %d", i)
	}
	e = page[at:]
	start := uint64(binary.LittleEndian.Uint32(e[pos:]))
	end := start
	for _, size := range sizes {
		end += uint64(binary.LittleEndian.Uint32(e[size:]))
	}
	if end > uint64(len(e)) {
		return nil, nil, fmt.Errorf("element %d extends past the page", i)
	}
	return e, e[start:end], nil
}

// bucket checks a nested bucket. A small bucket is stored inline in its value.
func (p *pages) bucket(value []byte, depth int) error {
	if len(value) < bucketValue {
		return fmt.Errorf("%d bytes", len(value))
	}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		return p.tree(root, new(order), depth+1)
	}
	page := value[bucketValue:]
	if len(page) < pageHeader || binary.LittleEndian.Uint16(page[8:]) != leafPage {
		return errors.New("no page in it")
	}
	return p.leaf(page, int(binary.LittleEndian.Uint16(page[10:])), new(order), depth+1)
}

// freelist checks the list of free pages. etcd does not persist one, but bbolt reads it if it exists.
func (p *pages) freelist(id uint64) error {
	page, flags, count, err := p.page(id)
	if err != nil {
		return fmt.Errorf("free pages: %w", err)
	}
	from, entries := pageHeader, uint64(count)
	if count == 0xFFFF {
		entries, from = binary.LittleEndian.Uint64(page[pageHeader:]), pageHeader+8
	}
	if flags != freelistPage || entries > uint64(len(page)-from)/8 {
		return fmt.Errorf("free pages: %d of them in %d bytes, flags %#x", entries, len(page), flags)
	}
	for i := range entries {
		if free := binary.LittleEndian.Uint64(page[uint64(from)+i*8:]); free < 2 || free >= p.high {
			return fmt.Errorf("free pages: page %d of %d", free, p.high)
		}
	}
	return nil
}
