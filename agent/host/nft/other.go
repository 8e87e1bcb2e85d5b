//go:build !linux

package nft

import (
	"errors"
	"net/netip"
	"time"
)

// Hold needs Linux. On other systems only the operator's commands are built.
type Hold struct{ Port uint16 }

// Begin fails.
func (Hold) Begin([]netip.Addr, time.Duration) error { return errors.ErrUnsupported }

// End fails.
func (Hold) End() error { return errors.ErrUnsupported }

// Redirect needs Linux too.
type Redirect struct{ Port uint16 }

// Begin fails.
func (Redirect) Begin(uint16, time.Duration) error { return errors.ErrUnsupported }

// End fails.
func (Redirect) End() error { return errors.ErrUnsupported }
