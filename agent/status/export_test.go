package status

// Exported for package status_test. Tests that use statustest are there, because it imports this package.
const (
	DiscoveryTextLimit = discoveryTextLimit
	EtcdTextLimit      = etcdTextLimit
	InstanceIDLimit    = instanceIDLimit
	RowGone            = rowGone
)

var ReadFile = readFile
