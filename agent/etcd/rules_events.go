package etcd

// Events is the name of the etcd cluster for Kubernetes' events. They expire within an hour, and
// the API matters more. So these rules begin that cluster empty where main would stop (rule 20).
const Events = "events"

// eventsWithoutRecord applies if the store has no lineage of events, and no other master is left.
var eventsWithoutRecord = []Rule{
	{
		Name: "set aside unrecorded events",
		When: func(s *assessment) bool { return s.mayRecreate() && s.marked() && !s.busy() },
		Then: SetAside,
		Why:  why("the store has no lineage of events, and this is the only master"),

		Means: "the lineage record of `events` is missing, and this is the only master; its " +
			"events are set aside",
	},
	{
		Name: "create events",
		When: func(s *assessment) bool {
			isBlank := s.empty() && !s.marked()
			return s.mayRecreate() && isBlank && s.hasTraceHere() && s.backups().Unknown == nil
		},
		Then: Create,
		Why:  why("the lineage of events is gone, and this is the only master: events begin empty"),

		Means: "the lineage record of `events` is missing, and this is the only master; it " +
			"creates an empty cluster",
	},
}

// eventsOfOtherLineage applies to a master that returns after events were created again.
var eventsOfOtherLineage = []Rule{
	{
		Name: "set aside foreign events",
		When: func(s *assessment) bool {
			isStopped := s.sound() || s.torn()
			return s.Expendable && isStopped && s.marked() && s.foreign()
		},
		Then: SetAside,
		Why:  (*assessment).mismatch,

		Means: "the data of `events` is from another lineage, and is set aside",
	},
}

// eventsWithoutBackup applies when every member of events is gone.
var eventsWithoutBackup = []Rule{
	{
		Name: "begin events anew",
		When: func(s *assessment) bool {
			return s.Expendable && s.backups().Unknown == nil && len(s.backups().Entries) == 0
		},
		Then: TakeOver,
		Why:  why("every member is gone, and there is no backup: events begin empty"),

		Means: "every member of `events` is gone, and there is no backup; this node begins an " +
			"empty generation",
	},
}

func (s *assessment) mayRecreate() bool { return s.Expendable && s.OnlyMaster && s.Record == nil }

// hasTraceHere reports whether the cluster has existed in this store.
func (s *assessment) hasTraceHere() bool {
	trace := s.trace()
	return trace.Found && !trace.Awaited && trace.Unknown == nil
}
