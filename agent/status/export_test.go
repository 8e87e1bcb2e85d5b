package status

// Exported for package status_test. Tests that use statustest are there, because it imports this package.
const (
	DiscoveryShown = discoveryShown
	EtcdShown      = etcdShown
	InstanceShown  = instanceShown
	RowGone        = rowGone
)

var ReadFile = readFile
