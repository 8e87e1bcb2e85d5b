package reasons

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// recoverableReasons can be fixed by time, another node, or an operator who corrects tags, permissions, routes, settings or published
// files. A unit may also fail because the image is broken, but the agent cannot detect that.
var recoverableReasons = []Reason{
	Booting, Ready,
	IMDSUnreachable, NetworkDown, StoreUnreachable, // routes, endpoints and metadata options of a running instance can be changed
	RoleUnknown, TagsAccessDenied, CredentialsMissing, StoreAccessDenied, // so can its tags and its role
	AssetCorrupt, AssetMissing, ManifestSignatureInvalid, PlanInvalid, // `rekindle publish`
	AgentTooOld, UnitFailed, ApplyFailed, DiskFull, // a corrected role or version; a larger volume
	VolumeMissing, VolumeUnusable, // a new volume, or another instance terminating
	EtcdBlocked, PKIBlocked, JoinUnreachable, JoinRefused, APIServerSilent, NodeRefused, // the masters, or the store
	NodeNotRegistered, NodeNetworkNotReady, NodeNotReady, NodeUninitialized, SoakFailed,
	DeadlineExceeded, Interrupted, Unknown, // the cause is unknown, so keep trying

	// Warnings, some of which also end a boot.
	StoreIncomplete, OriginalLost, BootWentBack,
	AssetsUnverified, ManifestStale, InstanceTypeUnknown, UserDataNearLimit, ConfigWarning, PlanWarning, ChangeRefused, ChangeUnusable, ChangeFailed,
	TurnAwaited, LeftoverNotRemoved, DriftRepaired, CertificateNotRenewed, JoinNotServed, MetricsNotServed, NodePressure, InstanceEnding, InstanceEventAhead, AddonFailed,
	GossipOff, OverlayOff, NoMasterKnown, APIProxyOff, APIUnreachable, Route53Denied, Route53ZoneUnusable, Route53NameForeign,
	PodNetworkMissing, PodNetworkUnknown, ElasticIPMissing, NetworkInterfaceMissing, VolumeUnused, HealthCheckFailed, ReplacementAsked,
	EtcdRecordGone, EtcdRecordUnknown, EtcdNoBackup, EtcdBackupFailing, EtcdDeltaLag, EtcdDrillFailed, EtcdMembersDiffer, EtcdAlarm,
	EtcdDataSetAside, EtcdRecordSuspect, EtcdOldStoreUnfenced, EtcdReplicaUnknown, EtcdNoRoomToRescue, EtcdBackupsLocked,
	InstanceSilent, InstanceCondemned, EtcdHistoryFailing, ImagesNotServed, AuditLogNotUploaded,
	AgentNotRunning, AgentSilent,
}

// Every reason must be listed as permanent or recoverable. That decides whether a failing instance is handed back to its Auto Scaling
// group.
func TestEveryReasonIsClassified(t *testing.T) {
	all := constants(t)
	for _, r := range all {
		if slices.Contains(permanentReasons, r) == slices.Contains(recoverableReasons, r) {
			t.Errorf("%s has to be in either permanentReasons or recoverableReasons", r)
		}
	}
	if listed := len(permanentReasons) + len(recoverableReasons); listed != len(all) {
		t.Errorf("%d reasons are listed, there are %d", listed, len(all))
	}
}

func TestIsPermanent(t *testing.T) {
	broken := Fail(ConfigInvalid, "", errors.New("unknown key"))
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"none":                  {FromLaunch(nil), false},
		"user-data":             {fmt.Errorf("read: %w", FromLaunch(broken)), true},
		"cluster.yaml":          {broken, false},
		"metadata is not there": {FromLaunch(Fail(IMDSUnreachable, "", errors.New("no answer"))), false},
		"no reason":             {FromLaunch(errors.New("disk")), false},
	} {
		if got := IsPermanent(c.err); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
	if reason, _ := Of(FromLaunch(broken)); reason != ConfigInvalid {
		t.Errorf("the mark hides the reason: %s", reason)
	}
}
