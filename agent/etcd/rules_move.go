package etcd

const hintAwaited = "join the living cluster with `rekindle etcd adopt --live`, or bring its snapshot with `rekindle etcd import`: see " +
	"docs/guides/move-in.md. For an empty cluster, run `rekindle pki import` again with --new-cluster"

// closedByMove applies without data, while an operator moves the cluster (rules 18 and 19). A member with data still starts, because the
// quorum may need it until it is removed.
var closedByMove = []Rule{
	{
		Name: "importing",
		When: func(s *assessment) bool { return s.empty() && s.Record.Move == Importing },
		Then: Wait,
		Why:  why("an operator is importing a snapshot"),
		Hint: "if `rekindle etcd import` was interrupted, run it again",

		Means: "an operator is importing a snapshot",
		Needs: operatorIfItLasts,
	},
	{
		Name: "moved back",
		When: func(s *assessment) bool { return s.empty() && s.Record.Move == Returned },
		Then: Stop,
		Why:  why("the cluster has gone back to its old masters"),
		Hint: "terminate this instance. To move in again, run `rekindle etcd adopt --live`",

		Means: "the cluster has gone back to its old masters",
		Needs: operatorNow,
	},
}
