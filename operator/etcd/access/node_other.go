//go:build !linux

package access

import (
	"context"
	"fmt"

	"rekindle/agent/config"
)

var errNoNode = fmt.Errorf("%w: this machine is not a node: give --store, or set REKINDLE_STORE", ErrNoStore)

// Node always fails, because nodes run Linux.
func Node(context.Context, Options, string) (*Access, error) { return nil, errNoNode }

// NodeKeys always fails, because nodes run Linux.
func NodeKeys(context.Context, Options) (*Keys, error) { return nil, errNoNode }

// NodeConfig always fails, because nodes run Linux.
func NodeConfig(context.Context, Options) (*config.Config, error) { return nil, errNoNode }
