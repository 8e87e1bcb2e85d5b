package datadir

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// Options configures the child process that reads the data.
type Options struct {
	Exe      string        // a program that calls Offline for "<Exe> etcd-offline <job> <dir>"; "": this one
	Deadline time.Duration // for the process; 0: two minutes, and a second for every 32 MiB of data; for Extract four times that
}

// Inspect returns the state of a member's directory. It changes nothing, and only blocks on its own reads.
//
// Code that may hang, crash or exhaust memory on damaged data runs in a child process, which is killed at the deadline. Data is Torn if
// etcd would not start from it, or would start without entries that it had applied. Other problems are returned as errors: permissions,
// a slow or failing disk, lack of memory, data from a newer etcd, and a damaged or foreign marker.
func Inspect(ctx context.Context, dir string, o Options) (Found, error) {
	result, err := o.inspect(ctx, JobCheck, dir)
	return result.Found, err
}

// Members is like Inspect, but also returns the member list of sound data.
func Members(ctx context.Context, dir string, o Options) (Found, []membership.Member, error) {
	result, err := o.inspect(ctx, JobMembers, dir)
	return result.Found, result.Members, err
}

func (o Options) inspect(ctx context.Context, job, dir string) (result report, err error) {
	defer func() {
		if err != nil {
			result, err = report{}, fmt.Errorf("etcd data in %s: %w", dir, err)
		}
	}()
	if err := checkMounted(dir); err != nil {
		return result, err
	}
	marker, err := currentMarker(dir)
	if err != nil {
		return result, err
	}
	empty, err := hasNoFiles(memberDir(Data(dir)))
	if err != nil {
		return result, err
	}
	if empty {
		return report{Found: Found{State: Empty, Marker: marker}}, rejectKopsData(dir)
	}
	held, err := busy(Data(dir))
	if err != nil {
		return result, err
	}
	if held {
		return report{Found: Found{State: Busy, Marker: marker}}, nil
	}
	if result, err = o.run(ctx, job, dir); err != nil {
		return result, err
	}
	result.Marker = marker
	return result, result.match(result.Member)
}

// match returns an error if the data and the marker belong to different members. Setting the data aside would lose it for both.
func (f Found) match(member string) error {
	if f.State != Sound || f.Marker == nil || member == "" || member == f.Marker.Member {
		return nil
	}
	return fmt.Errorf("%s is the marker of member %s, but the data belongs to member %s: put that member's marker there",
		markerName, f.Marker.Member, member)
}

// Extract merges a member's database and the rest of its log into one database file. It applies the log to its end, past the member's
// commit index, because that tail can hold acknowledged writes. The most advanced member has all of them. The original data is not
// modified. It must be sound, and etcd must not be running on it.
//
// The file is stored in Scratch(dir), which the next Extract replaces and the caller removes. Its metadata still names the old member
// until it is restored.
func Extract(ctx context.Context, dir string, o Options) (db string, err error) {
	if err := stopped(Data(dir)); err != nil {
		return "", fmt.Errorf("etcd data in %s: %w", dir, err)
	}
	made, err := o.run(ctx, JobRescue, dir)
	switch {
	case err != nil:
		return "", fmt.Errorf("etcd data in %s: extract: %w", dir, err)
	case made.State != Sound:
		return "", fmt.Errorf("etcd data in %s is %s: %s: it cannot be rescued: set it aside and restore a backup", dir, made.State, made.Why)
	}
	return dbPath(Scratch(dir)), nil
}
