package datadir

import (
	"fmt"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/raft/v3/raftpb"

	"rekindle/agent/config"
)

// newerVersionError is the error for data written by a newer etcd than this agent supports. Such data is neither sound nor torn.
type newerVersionError string

func (n newerVersionError) Error() string {
	return fmt.Sprintf("%s, but this agent supports etcd up to %s: install a newer agent, or roll back to that etcd",
		string(n), version.APIVersion)
}

// checkVersion rejects a version, such as "4.0.0", from a later minor release than the linked etcd library.
func checkVersion(what, text string) error {
	major, minor, err := parseVersion(text)
	if err != nil {
		return tornf("%s is %.40q: %v", what, text, err)
	}
	ourMajor, ourMinor, err := parseVersion(version.Version)
	if err != nil {
		return err
	}
	if major > ourMajor || major == ourMajor && minor > ourMinor {
		return newerVersionError(fmt.Sprintf("%s is %s", what, text))
	}
	return nil
}

// CheckForeignVersion returns an error unless masters can run the data of another tool's etcd, which has a version such as "3.6.5".
func CheckForeignVersion(text string) error {
	major, minor, err := parseVersion(text)
	switch {
	case err != nil:
		return fmt.Errorf("its version of etcd is %.40q: %w", text, err)
	case major < 3 || major == 3 && minor < config.OldestEtcdMinor:
		return fmt.Errorf("it has etcd %d.%d: upgrade it to 3.%d first, one minor version at a time", major, minor, config.OldestEtcdMinor)
	case checkVersion("", text) != nil:
		return fmt.Errorf("it has etcd %d.%d, and masters can restore up to %s: use a newer rekindle, or downgrade etcd first",
			major, minor, version.APIVersion)
	}
	return nil
}

func parseVersion(text string) (major, minor int, err error) {
	parts := strings.SplitN(text, ".", 3)
	if len(parts) != 3 {
		return 0, 0, fmt.Errorf("no version")
	}
	if major, err = strconv.Atoi(parts[0]); err == nil {
		minor, err = strconv.Atoi(parts[1])
	}
	return major, minor, err
}

// checkEntryVersion rejects entries that this etcd cannot apply because a newer version wrote them. Their checksum is valid, so they
// are not damaged.
func checkEntryVersion(e *raftpb.Entry) error {
	request, err := requestOf(e)
	if err != nil {
		return newerVersionError(fmt.Sprintf("entry %d of the log cannot be read", e.GetIndex()))
	}
	if len(request.ProtoReflect().GetUnknown()) > 0 {
		return newerVersionError(fmt.Sprintf("entry %d of the log is of a newer kind", e.GetIndex()))
	}
	if set := request.GetClusterVersionSet(); set != nil {
		return checkVersion("the cluster's version", set.Ver)
	}
	return nil
}
