package host

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"rekindle/agent/status/reasons"
)

// Explain rewrites err to name the machine path p instead of the resolved path, and adds a hint if there is one.
func Explain(p string, err error) error {
	if err == nil {
		return nil
	}
	op := ""
	var number syscall.Errno
	if errors.As(err, &number) {
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			op = e.Op + ": "
		}
		err = fmt.Errorf("%s: %s%w", p, op, number)
	} else if !strings.HasPrefix(err.Error(), p) {
		err = fmt.Errorf("%s: %w", p, err)
	}
	reason, hint := reasons.ApplyFailed, ""
	switch number {
	case syscall.ENOSPC, syscall.EDQUOT:
		reason = reasons.DiskFull
	case syscall.EROFS:
		hint = "the agent's unit writes only below /etc, /opt, /usr/local and /var; if the path is there, the file system is mounted read-only: see dmesg"
	case syscall.EPERM:
		hint = "if the agent runs as root, the file is immutable or a security module denies it: see lsattr " + p + "; chattr -i " + p + " removes the flag"
	case syscall.EACCES:
		hint = "run the agent as root, and look for denials of the security module in the journal (ausearch -m avc)"
	case syscall.EBUSY:
		hint = "something is mounted on it: see findmnt " + p
	case syscall.EIO:
		hint = "the disk failed: see dmesg, and replace the instance or the volume"
	default:
		return err
	}
	return reasons.Fail(reason, hint, err)
}

// JobError describes a failed unit job.
type JobError struct {
	Result string // systemd's job result: failed, timeout, dependency, canceled, skipped, ...
	Status string // how the process exited, if it did
	Cause  string // the cause, from the unit's log
}

func (e *JobError) Error() string {
	text := e.Result
	if e.Status != "" {
		text += ": " + e.Status
	}
	if e.Cause != "" {
		text += ": " + e.Cause
	}
	return text
}
