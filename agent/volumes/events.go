package volumes

import (
	"path"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/datadir"
)

const (
	eventsDir = "/var/lib/etcd/events"
	// eventsWithin is how long one attempt waits for the volume of events after all others. More keeps main down for longer, and with
	// less the API server restarts more often.
	eventsWithin = 30 * time.Second
)

func isOfEvents(v config.EBSVolume) bool { return v.Path == eventsDir }

func eventsLast(all []config.EBSVolume) []config.EBSVolume {
	at := slices.IndexFunc(all, isOfEvents)
	if at < 0 {
		return all
	}
	return slices.Concat(all[:at], all[at+1:], all[at:at+1])
}

// patienceFor returns how long to wait until a volume is attached.
func patienceFor(v config.EBSVolume) time.Duration {
	if isOfEvents(v) {
		return eventsWithin
	}
	return attachTimeout
}

// mayStayUnmounted reports whether an apply can go on without a volume. Its marker keeps the member of events from taking the empty
// directory for lost data.
func (m *Manager) mayStayUnmounted(v config.EBSVolume) bool {
	_, err := m.Host.Read(path.Join(v.Path, datadir.NotMounted))
	return isOfEvents(v) && err == nil
}
