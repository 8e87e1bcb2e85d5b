package model

import (
	_ "embed"
	"testing"
)

//go:embed move.pml
var move []byte

// TestMove searches the model of foreign members and imports: as it is, and with each mistake put in.
func TestMove(t *testing.T) {
	searchSmall(t, move, []run{
		{"the protocol", "-DN=3", every},
		{"F1 imported keys do not keep masters from creating", "-DF1", shortest},
		{"F2 an old member whose instance has ended is gone", "-DF2", shortest},
		{"F3 masters remove an old member that does not run", "-DF3", shortest},
		{"F4 masters join after the cluster has gone back", "-DF4", shortest},
		{"F5 masters restore during an import", "-DF5", shortest},
		{"F6 the way back ignores a retirement under way", "-DF6", shortest},
		{"F7 the way back drops a joining master without removing it from etcd", "-DF7", shortest},
	})
}
