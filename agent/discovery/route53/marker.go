package route53

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var markerText = regexp.MustCompile(`^"rekindle cluster=([^\s"]+) v=([0-9]{1,9}) serial=(0|[1-9][0-9]{0,17})"$`)

// markerName returns the name of a record set's marker. Each type has its own, so owning an A record does not imply owning the AAAA record.
func markerName(name, kind string) string { return "_rekindle-" + strings.ToLower(kind) + "." + name }

// markedBy is the reverse of markerName.
func markedBy(marker string) (name, kind string, ok bool) {
	label, name, found := strings.Cut(marker, ".")
	kind, prefixed := strings.CutPrefix(label, "_rekindle-")
	kind = strings.ToUpper(kind)
	return name, kind, found && prefixed && (kind == "A" || kind == "AAAA")
}

// newMarker returns the marker for a record set. The serial increases with every write, so a batch that replaces the marker fails if the
// record set was written after it was read, even if the addresses are the same again.
func newMarker(name, kind, cluster string, serial int64) Record {
	text := fmt.Sprintf(`"rekindle cluster=%s v=1 serial=%d"`, cluster, serial)
	return Record{Name: markerName(name, kind), Type: "TXT", TTL: markerTTL, Values: []string{text}}
}

// parseMarker returns a marker's serial, or the reason why the marker does not belong to this cluster.
func (r Record) parseMarker(cluster string) (serial int64, why string) {
	parts := markerText.FindStringSubmatch(strings.Join(r.Values, " ")) // it has one value
	switch {
	case r.Special || parts == nil:
		return 0, "its marker " + r.Name + " is not one that rekindle wrote"
	case parts[1] != cluster:
		return 0, "it belongs to cluster " + parts[1]
	case parts[2] != "1":
		return 0, "a newer version of rekindle wrote it (marker version " + parts[2] + ")"
	}
	serial, _ = strconv.ParseInt(parts[3], 10, 64) // markerText limits the digits, so this cannot overflow
	return serial, ""
}
