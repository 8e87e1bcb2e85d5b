package versions

import "testing"

func TestEtcdPrefixCannotChange(t *testing.T) {
	master, publisher := Node{Instance: "i-1", API: true}, Node{API: true}
	for _, c := range []struct {
		name            string
		recorded, asked string
		node            Node
		want            string
		refused         int
	}{
		{"another one", "/registry", "/x", master, "/registry", 1},
		{"another one, when it is published", "/registry", "/x", publisher, "/registry", 1},
		{"removed", "/x", "", master, "/x", 1},
		{"left to user-data", "/x", "", publisher, "/registry", 0},
		{"spelled differently", "/registry", "registry/", master, "/registry", 0},
		{"recorded by an earlier release", "", "/x", master, "/x", 0},
		{"on a minion", "/registry", "/x", Node{Instance: "i-2"}, "/x", 0},
	} {
		cfg := asked("1.37.2", "3.6.16", "10.0.0.0/16")
		if c.asked != "" {
			cfg.Kubernetes.APIServer.ExtraArgs = map[string]*string{prefixFlag: &c.asked}
		}
		living := NetworksOf(cfg.Kubernetes)
		living.EtcdPrefix = c.recorded

		refused, err := Record{Networks: &living}.Restrict(&cfg, c.node)
		if got := prefixOf(cfg.Kubernetes); err != nil || got != c.want || len(refused) != c.refused {
			t.Errorf("%s: got %s, %v, %v; want %s and %d refusals", c.name, got, refused, err, c.want, c.refused)
		}
	}
}
