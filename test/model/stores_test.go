package model

import (
	_ "embed"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// stores is apart from sources, so that a change to it does not repeat the long searches.
//
//go:embed stores.pml
var stores []byte

// TestStores searches the model of copies, outdated records and failovers: as it is, and with each mistake put in.
func TestStores(t *testing.T) {
	searchSmall(t, stores, []run{
		{"the protocol", "-DN=3", every},
		{"four masters, and a failover as planned", "-DN=4 -DDISASTER=0", every},
		{"C1 the record does not name its store", "-DC1", shortest},
		{"C2 the record is not compared with the backups' generation", "-DC2", shortest},
		{"C3 a record that says creating is believed beside backups", "-DC3", shortest},
		{"C4 an instance that EC2 does not find is gone, whatever the dates", "-DC4", shortest},
		{"C5 a failover takes the next generation", "-DC5", shortest},
		{"C6 an old master stops only by the fence in its own store", "-DC6", shortest},
		{"C7 an old master stops, and forgets why", "-DC7", shortest},
		{"C8 a replicated fence stays", "-DC8", shortest},
		{"C9 the failover's own record is put back, not the last one", "-DC9", shortest},
	})
}

// searchSmall searches a model of one file. A search for the shortest path must violate an assertion, and any other must not.
func searchSmall(t *testing.T, model []byte, runs []run) {
	t.Helper()
	tools(t)
	for _, run := range runs {
		t.Run(run.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "lineage.pml"), model, 0o644); err != nil { // the name in run.commands
				t.Fatal(err)
			}
			var output string
			for _, c := range run.commands() {
				output = command(t, dir, c[0], c[1:]...)
			}

			found, mistaken := parseResult(output), run.search == shortest
			switch {
			case mistaken && found.errors == "1" && strings.Contains(output, "assertion violated"):
				t.Logf("%s states:\n%s", found.states, strings.Join(trail(t, dir), "\n"))
			case !mistaken && found.errors == "0" && found.full:
				t.Logf("%s states", found.states)
			default:
				t.Errorf("errors: %s\n%s", found.errors, output)
			}
		})
	}
}
