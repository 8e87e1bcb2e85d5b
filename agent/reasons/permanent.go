package reasons

import (
	"errors"
	"slices"
)

// These lists classify boot failures by whether they can be fixed on a running instance. Every reason is in one of them.
var (
	// permanentReasons cannot be fixed if the cause is in the user-data or image, which the instance keeps for life.
	permanentReasons = []Reason{ConfigInvalid}

	// recoverableReasons can be fixed by time, another node, or an operator who corrects tags, permissions, routes, settings or published
	// files. A unit may also fail because the image is broken, but the agent cannot detect that.
	recoverableReasons = []Reason{
		Booting, Ready,
		IMDSUnreached, NetworkDown, StoreUnreached, // routes, endpoints and metadata options of a running instance can be changed
		RoleUnknown, TagsDenied, Credentials, StoreDenied, // so can its tags and its role
		AssetCorrupt, AssetMissing, Signature, PlanInvalid, // `rekindle publish`
		UnitFailed, ApplyFailed, DiskFull, // a corrected role or version; a larger volume
		VolumeMissing, VolumeUnusable, // a new volume, or another instance terminating
		EtcdBlocked, PKIBlocked, JoinUnreached, JoinRefused, APISilent, NodeRefused, // the masters, or the store
		NodeMissing, NodeNetwork, NodeNotReady, NodeNew,
		Deadline, Interrupted, Unknown, // the cause is unknown, so keep trying

		// Warnings, some of which also end a boot.
		AssetsUnverified, ManifestStale, InstanceType, UserDataLarge, ConfigWarning, PlanWarning, ChangeRefused, ChangeUnusable, ChangeFailed,
		TurnAwaited, DriftRepaired, Certificate, JoinOff, MetricsOff, NodePressure, InstanceEnding, InstanceEvent, AddonFailed,
		GossipOff, OverlayOff, NoMaster, APIProxyOff, APIUnreached, Route53Denied, Route53Unusable, Route53Foreign,
		PodNetwork, PodNetworkUnknown, ElasticIPMissing, InterfaceMissing, VolumeUnused, CheckFailed, ReplaceAsked,
		EtcdRecordGone, EtcdRecordUnknown, EtcdNoBackup, EtcdBackupFailing, EtcdDeltaLag, EtcdDrillFailed, EtcdMembersDiffer, EtcdAlarm,
		EtcdDataSetAside,
		AgentStopped, AgentSilent,
	}
)

// launchError is an error caused by the instance's user-data or image.
type launchError struct{ error }

func (l launchError) Unwrap() error { return l.error }

// FromLaunch marks err as caused by the instance's user-data or image, which the store cannot correct. A nil err stays nil.
func FromLaunch(err error) error {
	if err == nil {
		return nil
	}
	return launchError{err}
}

// IsPermanent reports whether neither a retry nor a change in the store can fix err on this instance.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[launchError](err)
	reason, _ := Of(err)
	return ok && slices.Contains(permanentReasons, reason)
}
