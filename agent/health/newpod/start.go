package newpod

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"rekindle/agent/kubelet"
)

const (
	// startTimeout bounds one pod's life. With less, a busy node fails the probe. With more, a runtime that hangs shows later.
	startTimeout = 45 * time.Second
	// stopGrace is how long a stopping agent waits for its pod to end and be stopped.
	stopGrace = 3 * time.Second
	// maxRaces is how many pods in a row the kubelet may cut short. After that, an attempt uses the last pod's result.
	maxRaces = 4
	// raceFor limits the time of those tries, for a node that is too busy to finish a pod before the kubelet stops it.
	raceFor = 5 * time.Second
	// maxLeft is how many pods may wait for their removal. containerd keeps a sandbox while its network plugin fails.
	maxLeft = 3
)

// start implements starter.
func (m machine) start(stopping context.Context, c change, on network, started func()) (a attempt) {
	runtime, err := kubelet.OpenRuntime(m.Host)
	if err != nil {
		return attempt{err: fmt.Errorf("%w: %w", errImpossible, err)}
	}
	defer runtime.Close()

	ctx, cancel := context.WithCancel(context.WithoutCancel(stopping))
	defer cancel()
	defer context.AfterFunc(stopping, func() { time.AfterFunc(stopGrace, cancel) })()

	began := time.Now()
	for range maxRaces {
		var raced bool
		p := newPod(runtime, on, m.sandboxImage())
		a, raced = m.runPod(ctx, c.Target, p, started)
		m.removeLater(stopping, p.stopped)
		if !raced || stopping.Err() != nil || time.Since(began) > raceFor {
			break
		}
	}
	return a
}

// runPod runs one pod and stops it. raced means that the kubelet has removed the pod or its object too early. The next pod then has
// most of the time until the kubelet's next round.
func (m machine) runPod(parent context.Context, t Target, p *pod, started func()) (a attempt, raced bool) {
	ctx, cancel := context.WithTimeout(parent, startTimeout)
	defer cancel()

	a.foreign = p.on == podNetwork && m.hasForeignPlugin(t.Want)
	a.err = m.checkResolvConf()
	if s := stopPods(ctx, p.runtime, p.on); s.failed >= maxLeft {
		a.err = s.err
	}
	if a.err != nil {
		return a, false
	}

	mirrored := false
	if a.foreign {
		remove, err := m.createMirror(parent, t, p)
		mirrored = err == nil
		if mirrored {
			defer func() {
				if remove() {
					a, raced = withoutObject(a, raced)
				}
			}()
		} else { // not every plugin needs the object
			m.Logger.Debug("new pod: it has no object in the API server", "error", err)
		}
	}
	defer m.cleanUp(parent, p)

	a.pulls = lacksImage(ctx, p.runtime, p.image)
	a.err = p.runSandbox(ctx)
	switch {
	case a.err != nil:
		return a, mirrored && podName.MatchString(a.err.Error())
	case p.on == podNetwork:
		started()
		a.service = p.reach(ctx, t.Service)
		return a, errors.Is(a.service, errImpossible) && p.wasStopped(ctx)
	case p.image == "" || lacksImage(ctx, p.runtime, p.image): // the runtime has another sandbox image, so a running sandbox counts as a pass
		return a, false
	}

	_, a.err = p.runContainer(ctx, nil)
	if a.err == nil {
		started()
	} else if p.wasStopped(ctx) {
		return attempt{}, true
	}
	return a, false
}

// withoutObject corrects the attempt of a pod whose object the kubelet has deleted meanwhile. Calico drops the packets of such a pod,
// and the VPC CNI plugin may give it no address.
func withoutObject(a attempt, raced bool) (attempt, bool) {
	if a.service != nil && !errors.Is(a.service, errImpossible) {
		a.service = fmt.Errorf("%w: the kubelet has deleted the pod's object: %w", errImpossible, a.service)
	}
	gotNoAddress := a.err != nil && notAssigned.MatchString(a.err.Error())
	return a, raced || a.service != nil || gotNoAddress
}

func (m machine) cleanUp(ctx context.Context, p *pod) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s := stopPods(ctx, p.runtime, p.on)
	p.stopped = s.stopped
	m.logLeftover(errors.Join(s.err, m.Host.Remove(path.Join(logDir, p.logName()))))
}
