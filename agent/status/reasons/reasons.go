// Package reasons defines the codes that explain a node's state, and what to do about each. Every error shown to an operator carries
// one; see Fail.
package reasons

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"syscall"
)

// Reason is a stable code for the cause of a node's state. Dashboards and scripts match on it, so its meaning never changes.
type Reason string

// Reasons for a state.
const (
	Booting                  Reason = "Booting"
	Ready                    Reason = "Ready"
	ConfigInvalid            Reason = "ConfigInvalid"
	IMDSUnreachable          Reason = "IMDSUnreachable"
	RoleUnknown              Reason = "RoleUnknown"
	TagsAccessDenied         Reason = "TagsAccessDenied"
	CredentialsMissing       Reason = "CredentialsMissing"
	NetworkDown              Reason = "NetworkDown"
	StoreUnreachable         Reason = "StoreUnreachable"
	StoreAccessDenied        Reason = "StoreAccessDenied"
	AssetCorrupt             Reason = "AssetCorrupt"
	AssetMissing             Reason = "AssetMissing"
	ManifestSignatureInvalid Reason = "ManifestSignatureInvalid"
	PlanInvalid              Reason = "PlanInvalid"
	UnitFailed               Reason = "UnitFailed"
	AgentTooOld              Reason = "AgentTooOld"
	ApplyFailed              Reason = "ApplyFailed"
	DiskFull                 Reason = "DiskFull"
	VolumeMissing            Reason = "VolumeMissing"
	VolumeUnusable           Reason = "VolumeUnusable"
	EtcdBlocked              Reason = "EtcdBlocked"
	PKIBlocked               Reason = "PKIBlocked"
	JoinUnreachable          Reason = "JoinUnreachable"
	JoinRefused              Reason = "JoinRefused"
	APIServerSilent          Reason = "APIServerSilent"
	NodeRefused              Reason = "NodeRefused"
	NodeNotRegistered        Reason = "NodeNotRegistered"
	NodeNetworkNotReady      Reason = "NodeNetworkNotReady"
	SoakFailed               Reason = "SoakFailed"
	NodeNotReady             Reason = "NodeNotReady"
	NodeUninitialized        Reason = "NodeUninitialized"
	DeadlineExceeded         Reason = "DeadlineExceeded"
	Interrupted              Reason = "Interrupted"
	Unknown                  Reason = "Unknown"
)

// Reasons for a warning.
const (
	AssetsUnverified        Reason = "AssetsUnverified"
	ManifestStale           Reason = "ManifestStale"
	StoreIncomplete         Reason = "StoreIncomplete"
	InstanceTypeUnknown     Reason = "InstanceTypeUnknown"
	UserDataNearLimit       Reason = "UserDataNearLimit"
	ConfigWarning           Reason = "ConfigWarning"
	PlanWarning             Reason = "PlanWarning"
	ChangeRefused           Reason = "ChangeRefused"
	ChangeUnusable          Reason = "ChangeUnusable"
	ChangeFailed            Reason = "ChangeFailed"
	TurnAwaited             Reason = "TurnAwaited"
	LeftoverNotRemoved      Reason = "LeftoverNotRemoved"
	OriginalLost            Reason = "OriginalLost"
	BootWentBack            Reason = "BootWentBack"
	DriftRepaired           Reason = "DriftRepaired"
	CertificateNotRenewed   Reason = "CertificateNotRenewed"
	JoinNotServed           Reason = "JoinNotServed"
	ImagesNotServed         Reason = "ImagesNotServed"
	AuditLogNotUploaded     Reason = "AuditLogNotUploaded"
	MetricsNotServed        Reason = "MetricsNotServed"
	NodePressure            Reason = "NodePressure"
	InstanceEnding          Reason = "InstanceEnding"
	ElasticIPMissing        Reason = "ElasticIPMissing"
	NetworkInterfaceMissing Reason = "NetworkInterfaceMissing"
	VolumeUnused            Reason = "VolumeUnused"
	InstanceEventAhead      Reason = "InstanceEventAhead"
	HealthCheckFailed       Reason = "HealthCheckFailed"
	ReplacementAsked        Reason = "ReplacementAsked"
	InstanceSilent          Reason = "InstanceSilent"
	InstanceCondemned       Reason = "InstanceCondemned"

	AddonFailed Reason = "AddonFailed"

	GossipOff           Reason = "GossipOff"
	OverlayOff          Reason = "OverlayOff"
	NoMasterKnown       Reason = "NoMasterKnown"
	APIProxyOff         Reason = "APIProxyOff"
	APIUnreachable      Reason = "APIUnreachable"
	Route53Denied       Reason = "Route53Denied"
	Route53ZoneUnusable Reason = "Route53ZoneUnusable"
	Route53NameForeign  Reason = "Route53NameForeign"

	PodNetworkMissing Reason = "PodNetworkMissing"
	PodNetworkUnknown Reason = "PodNetworkUnknown"

	EtcdRecordGone    Reason = "EtcdRecordGone"
	EtcdRecordUnknown Reason = "EtcdRecordUnknown"
	EtcdNoBackup      Reason = "EtcdNoBackup"
	EtcdBackupFailing Reason = "EtcdBackupFailing"
	EtcdDeltaLag      Reason = "EtcdDeltaLag"
	EtcdDrillFailed   Reason = "EtcdDrillFailed"
	EtcdMembersDiffer Reason = "EtcdMembersDiffer"
	EtcdAlarm         Reason = "EtcdAlarm"
	EtcdDataSetAside  Reason = "EtcdDataSetAside"

	EtcdRecordSuspect    Reason = "EtcdRecordSuspect"
	EtcdOldStoreUnfenced Reason = "EtcdOldStoreUnfenced"
	EtcdReplicaUnknown   Reason = "EtcdReplicaUnknown"
	EtcdNoRoomToRescue   Reason = "EtcdNoRoomToRescue"
	EtcdBackupsLocked    Reason = "EtcdBackupsLocked"
	EtcdHistoryFailing   Reason = "EtcdHistoryFailing"
)

// Reasons for a stale status file.
const (
	AgentNotRunning Reason = "AgentNotRunning"
	AgentSilent     Reason = "AgentSilent"
)

// Error is an operator-facing error with a reason code and a hint.
type Error struct {
	Reason Reason
	Hint   string // one sentence: what to do, naming the command or the IAM action
	Err    error
}

func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Err.Error()
	}
	return e.Err.Error() + " (" + e.Hint + ")"
}

func (e *Error) Unwrap() error { return e.Err }

// Fail wraps err with a reason and a hint. A nil err stays nil. An empty hint selects the reason's default.
func Fail(reason Reason, hint string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Reason: reason, Hint: hint, Err: err}
}

// Of returns the reason and hint of err, or Unknown. The outermost reason wins, because the caller that wrapped the error has more context.
func Of(err error) (Reason, string) {
	e, ok := errors.AsType[*Error](err)
	switch {
	case !ok:
		return Unknown, ""
	case e.Hint == "":
		return e.Reason, e.Reason.Hint()
	}
	return e.Reason, e.Hint
}

// Explain is like Of, for display. It also recognises a timeout, a cancellation or a full disk in an error without a reason, and returns
// a hint for every error.
func Explain(err error) (Reason, string) {
	reason, hint := Of(err)
	if err == nil || reason != Unknown {
		return reason, hint
	}
	switch {
	case errors.Is(err, syscall.ENOSPC):
		reason = DiskFull
	case errors.Is(err, context.DeadlineExceeded):
		reason = DeadlineExceeded
	case errors.Is(err, context.Canceled):
		reason = Interrupted
	}
	return reason, cmp.Or(hint, reason.Hint())
}

// Message returns the text of err without its hint, for callers that show the hint separately.
func Message(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	if e, ok := errors.AsType[*Error](err); ok && e.Hint != "" {
		hint := " (" + e.Hint + ")"
		if i := strings.LastIndex(text, hint); i >= 0 {
			text = text[:i] + text[i+len(hint):]
		}
	}
	return text
}
