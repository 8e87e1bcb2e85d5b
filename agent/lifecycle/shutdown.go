package lifecycle

import (
	"context"
	"os"
	"sync"
	"syscall"
	"time"
)

// servingPath is locked while a server has to step aside before the machine may shut down. rekindle-shutdown.service waits for it.
const servingPath = "/run/rekindle/serving.lock"

// shutdownWithin is a little less than that unit waits.
const shutdownWithin = 110 * time.Second

// shutdown returns a notice if this server's machine is shutting down, and otherwise nil. Other nodes leave that to the kubelet.
func (w *Watcher) shutdown(ctx context.Context) *Notice {
	if !w.settings.Server || !w.ShutsDown(ctx) {
		return nil
	}
	return &Notice{Why: "the machine shuts down", At: time.Now().Add(shutdownWithin), Early: true, Shutdown: true}
}

// delayShutdown makes a server's shutdown wait until allow is called, or the agent exits.
func (w *Watcher) delayShutdown() (allow func()) {
	if !w.settings.Server {
		return func() {}
	}

	var file *os.File
	real, err := w.Host.Path(servingPath)
	if err == nil {
		file, err = os.OpenFile(real, os.O_RDONLY|os.O_CREATE, 0o600)
	}
	if err == nil {
		err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	}
	if err != nil {
		w.Logger.Warn("a shutdown will not wait for this master to step aside", "error", err)
	}
	return sync.OnceFunc(func() { _ = file.Close() }) // a nil file only returns an error
}
