package restore

import "testing"

// A master must be able to restore with every etcd.version that the configuration accepts.
func TestMinorOfEveryVersion(t *testing.T) {
	for _, version := range []string{"3.7", "3.7.3", "3.7.0-rc.1", "3.7.3+fips.1"} {
		if got, err := minor(version); got != [2]int{3, 7} || err != nil {
			t.Errorf("%s: got %v, %v; want 3.7", version, got, err)
		}
	}
}
