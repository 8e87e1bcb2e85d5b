package metrics

import "rekindle/agent/status"

// collectStoreCheck sends the result of the leading master's check of the store.
func collectStoreCheck(out metricSink, c *status.StoreCheck) {
	if c == nil {
		return
	}
	out.gauge("store_faults", "Things that a new node needs, and that the store cannot deliver.", c.Faults)
	out.gauge("store_check_unknown", "1 if the last check of the store was incomplete, 0 otherwise.", c.Unknown != "")
	out.gauge("store_check_timestamp_seconds", "When the store was last checked completely.", c.At)
}
