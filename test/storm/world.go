package storm

import (
	"context"
	"errors"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/fake/vpc"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness"
)

// World is a region without instances, whose machines are real or simulated. Functions take instance IDs.
type World struct {
	Real     bool // Kubernetes is real, so it shows whether clients notice planned work
	Cloud    *cloud.Cloud
	S3       *s3.Server
	API      string // the URL of EC2 and Auto Scaling
	UserData string // more of it, for all instances
	Bucket   string // the store
	Assets   string // the directory that is published
	Disks    *Disks
	Room     int // how many machines the host can carry; 0 means any number

	Nodes     func() []witness.Node
	Witnesses func(context.Context) (witness.Options, error)   // called once the nodes are ready
	Publish   func(ctx context.Context, flags ...string) error // also with mistakes
	Command   func(ctx context.Context, args ...string) (string, error)
	CommandOn func(ctx context.Context, id string, args ...string) (string, error)
	// AddNext adds the files of the next Kubernetes to Assets.
	AddNext     func() (version string, err error)
	UseReleased func(bool) // chooses the agent of the instances that launch from now on

	Reboot    func(id string) error
	Freeze    func(id string, frozen bool) error
	KillAgent func(ctx context.Context, id string) error            // it starts again
	HoldAgent func(ctx context.Context, id string, held bool) error // kills it, and lets it start only once released
	Hang      func(id string, how region.Hang) error                // Nodes leaves out a machine that hangs
	// Watchdog returns after what time the kernel resets a machine that hangs; zero: never.
	Watchdog func(ctx context.Context, id string) (time.Duration, error)

	// A world lacks some of these. Events that need them are left out, and the report says so.
	Net        *vpc.VPC
	Kubectl    func(ctx context.Context, input string, args ...string) (string, error)
	NodesReady func(ctx context.Context, count int) error
	AddImage   func(ctx context.Context, name string) error // to Assets
	Pull       func(ctx context.Context, id, image string) error
	ShiftClock func(id string, by time.Duration) error
}

// errLeftOut means that an event cannot happen in this world, or finds no node to happen to.
var errLeftOut = errors.New("left out")

func (w *World) store() string { return "s3://" + w.Bucket }
