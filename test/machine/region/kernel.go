package region

import (
	"errors"
	"os"
)

// sharedSettings are the kernel settings of the built-in roles, Debian and Cilium that no namespace has. A machine sets them for the whole host.
var sharedSettings = []string{
	"kernel/panic", "kernel/panic_on_oops", "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes",
	"vm/overcommit_memory", "vm/panic_on_oom", "fs/inotify/max_user_instances", "fs/inotify/max_user_watches",
	"kernel/pid_max", "kernel/timer_migration", "fs/protected_fifos", "fs/protected_hardlinks", "fs/protected_regular", "fs/protected_symlinks",
}

// noteKernel returns a function that puts those settings back.
func noteKernel() (restore func() error) {
	before := map[string][]byte{}
	for _, name := range sharedSettings {
		if value, err := os.ReadFile("/proc/sys/" + name); err == nil {
			before["/proc/sys/"+name] = value
		}
	}

	return func() (err error) {
		for file, value := range before {
			err = errors.Join(err, os.WriteFile(file, value, 0o644))
		}
		return err
	}
}
