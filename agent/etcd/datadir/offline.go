package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"syscall"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// The jobs of Offline.
const (
	JobCheck   = "check"
	JobMembers = "members" // the same as JobCheck, except in 0.2.0, whose check lists no members
	JobRescue  = "rescue"
)

// readingLine is printed before the data is read, so that an earlier failure is not blamed on the data.
const readingLine = "reading\n"

// report is what a job prints, as one line of JSON.
type report struct {
	Found
	Member  string              `json:"member,omitempty"` // the member's name, if the data has it yet
	Members []membership.Member `json:"members,omitempty"`
	Error   string              `json:"error,omitempty"` // why the job has no result
}

// Offline runs the part of Inspect and Extract that may hang or crash, and prints a report. It should run in a dedicated process. It only
// returns an error if it cannot produce a report.
func Offline(ctx context.Context, job, dir string, out io.Writer) error {
	debug.SetMaxStack(64 << 20) // a cyclic tree hits this limit before it exhausts memory
	work := map[string]func(context.Context, string) (report, error){JobCheck: checkJob, JobMembers: checkJob, JobRescue: rescueJob}[job]
	if work == nil {
		return fmt.Errorf("unknown job %q", job)
	}
	if _, err := io.WriteString(out, readingLine); err != nil {
		return err
	}
	result, err := work(ctx, dir)
	var found torn
	switch {
	case err == nil:
	case errors.As(err, &found):
		result.Found = Found{State: Torn, Why: string(found)}
	case errors.Is(err, errBusy):
		result.Found = Found{State: Busy}
	default:
		result.Error = err.Error()
	}
	return json.NewEncoder(out).Encode(result)
}

func checkJob(_ context.Context, dir string) (report, error) {
	m, err := openMember(Data(dir))
	if err != nil {
		return report{}, err
	}
	defer m.close()
	return m.report(), nil
}

// torn is the error for damaged data. Other errors imply nothing about the data.
type torn string

func (t torn) Error() string { return string(t) }

func tornf(format string, args ...any) error { return torn(fmt.Sprintf(format, args...)) }

// classify reports an error from reading a part of the data as a disk fault, a system error, or damaged data.
func classify(part string, err error) error {
	var found torn
	var newer newerVersionError
	var number syscall.Errno
	switch {
	case errors.As(err, &found):
		return tornf("%s: %s", part, string(found))
	case errors.Is(err, errBusy):
		return err
	case errors.As(err, &newer):
		return fmt.Errorf("%s: %w", part, err)
	case errors.As(err, &number) && number != syscall.ENOENT && number != syscall.ENOTDIR && number != syscall.EISDIR:
		return fmt.Errorf("%s: %w%s", part, err, remedy(number))
	case errors.Is(err, os.ErrNotExist):
		return tornf("%s is missing", part)
	}
	return tornf("%s: %v", part, err)
}

func remedy(number syscall.Errno) string {
	switch number {
	case syscall.EIO:
		return ": the disk is failing: see dmesg, and replace the volume"
	case syscall.EACCES, syscall.EPERM:
		return ": let the agent read it"
	case syscall.ENOSPC, syscall.EDQUOT:
		return ": make room on that disk, and try again"
	}
	return ": try again"
}

// withRemedy adds a remedy to a disk error.
func withRemedy(err error) error {
	var number syscall.Errno
	if errors.As(err, &number) {
		return fmt.Errorf("%w%s", err, remedy(number))
	}
	return err
}
