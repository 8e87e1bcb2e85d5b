//go:build !linux

package probe

import "context"

// Nodes run Linux. On other systems only the operator's commands are built.

func (*Machine) disk(context.Context) error      { return ErrUnknown }
func (*Machine) diskSpace(context.Context) error { return ErrUnknown }
