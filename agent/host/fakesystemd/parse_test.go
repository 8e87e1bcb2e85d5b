package fakesystemd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

func TestParseCommand(t *testing.T) {
	for line, want := range map[string][]string{
		`/bin/a b  c`:                      {"/bin/a", "b", "c"},
		`/bin/a "b c" 'd "e' "f \"g\" \\"`: {"/bin/a", "b c", `d "e`, `f "g" \`},
		`/bin/a --x="b c"`:                 {"/bin/a", "--x=b c"},
		`/bin/a ""`:                        {"/bin/a", ""},
		`/bin/a $$X ${X} pre-${X}-post`:    {"/bin/a", "$X", "one two", "pre-one two-post"},
		`/bin/a $X $NONE ${NONE} end`:      {"/bin/a", "one", "two", "", "end"},
		`/bin/a $X.y`:                      {"/bin/a", "$X.y"},
		`-/bin/a`:                          {"/bin/a"},
		"/bin/a\t-c 'if true; then x; fi'": {"/bin/a", "-c", "if true; then x; fi"},
	} {
		c, err := parseCommand(line)
		if err != nil || c.ignore != strings.HasPrefix(line, "-") {
			t.Errorf("%s: %+v, %v", line, c, err)
			continue
		}
		if got, err := c.expand(map[string]string{"X": "one two"}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", line, got, err, want)
		}
	}
	for _, line := range []string{`/bin/a "b`, `@/bin/a a`, `+/bin/a`, `a`, `-`, `/bin/a \x41`, `/bin/a \`, `/bin/a %i`, `/bin/a %`} {
		if c, err := parseCommand(line); err == nil {
			t.Errorf("%s: %+v", line, c)
		}
	}
}

func FuzzParseCommand(f *testing.F) {
	f.Add(`-/bin/a "b c" $X ${X} $$`)
	f.Fuzz(func(t *testing.T, line string) {
		c, err := parseCommand(line)
		if err != nil {
			return
		}
		if argv, err := c.expand(map[string]string{"X": "x"}); err == nil && len(argv) == 0 {
			t.Errorf("%q: no program", line)
		}
	})
}

func TestTimespan(t *testing.T) {
	for text, want := range map[string]time.Duration{"90": 90 * time.Second, "1h30m": 90 * time.Minute, "200ms": 200 * time.Millisecond, "infinity": infinity, "0": 0} {
		if got, err := timespan(text); err != nil || got != want {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "x", "5min", "-3", "-3s"} {
		if got, err := timespan(text); err == nil {
			t.Errorf("%s: %s", text, got)
		}
	}
}

// The runner rejects units that it would run differently from systemd.
func TestRefuse(t *testing.T) {
	b := bench{Host: machine(t)}
	b.Units = runner(t, b.Host)
	for setting, says := range map[string]string{
		"ExecStartPost=/usr/bin/helper":                "ExecStartPost=",
		"ExecStop=/usr/bin/helper":                     "ExecStop=",
		"Restart=on-failure":                           "Restart=on-failure",
		"ExecStopPost=/usr/bin/helper":                 "ExecStopPost=",
		"WorkingDirectory=/tmp":                        "WorkingDirectory=",
		"StateDirectory=a":                             "StateDirectory=",
		"KillSignal=SIGINT":                            "KillSignal=",
		"KillMode=mixed":                               "KillMode=mixed",
		"Restart=on-abort":                             "Restart=on-abort",
		"RestartPreventExitStatus=3":                   "RestartPreventExitStatus=",
		"Type=forking":                                 "Type=forking",
		"TimeoutSec=3":                                 "TimeoutSec=",
		"TimeoutStartSec=5min":                         "TimeoutStartSec",
		"RemainAfterExit=yes":                          "RemainAfterExit=",
		"ExecStart=/usr/bin/helper":                    "2 ExecStart",
		"[Unit]\nConditionPathIsDirectory=/tmp":        "ConditionPathIsDirectory=",
		"[Unit]\nBindsTo=b.service":                    "BindsTo=",
		"[Install]\nRequiredBy=b.service":              "RequiredBy=",
		"LimitNOFILE=5\nPrivateTmp=yes\nUser=somebody": "",
	} {
		b.install(t, "a.service", "[Service]\nExecStart=/usr/bin/helper stay\n"+setting+"\n")
		st, err := b.State(t.Context(), "a.service")
		check(t, err)
		if says == "" {
			b.do(t, "start", "a.service")
			b.do(t, "stop", "a.service")
			continue
		}
		if st.Load != "bad-setting" {
			t.Errorf("%s: %+v", setting, st)
		}
		b.fails(t, "start", "a.service", says)
	}
}

func TestArgument(t *testing.T) {
	h := host.New(t.TempDir())
	put(t, h, apply.File{Path: "/etc/a.conf", Mode: 0o644})
	check(t, h.MkdirAll("/run/x"))
	for arg, want := range map[string]string{
		"/etc/a.conf": h.Root() + "/etc/a.conf", "--config=/etc/a.conf": "--config=" + h.Root() + "/etc/a.conf", "/run/x/new.sock": h.Root() + "/run/x/new.sock",
		"unix:///run/x/s": "unix://" + h.Root() + "/run/x/s", "--e=unix:///run/x/s": "--e=unix://" + h.Root() + "/run/x/s",
		"/healthz": "/healthz", "/no/such/thing": "/no/such/thing", "--v=2": "--v=2", "plain": "plain", "https://h/etc/a.conf": "https://h/etc/a.conf", "": "",
	} {
		if got := rebaseArg(h, arg); got != want {
			t.Errorf("%s: %s", arg, got)
		}
	}
}

// The runner never executes a program outside the root.
func TestProgram(t *testing.T) {
	b := bench{Host: machine(t)}
	b.Units = runner(t, b.Host)
	check(t, b.Link("/bin/sh", "/usr/bin/sh"))
	put(t, b.Host, apply.File{Path: "/usr/bin/data", Mode: 0o644})
	for _, name := range []string{"/bin/sh", "/usr/bin/sh", "/usr/bin/data", "/usr/bin"} {
		b.install(t, "a.service", "[Service]\nExecStart="+name+"\n")
		b.fails(t, "start", "a.service", name)
	}
}

func TestEnvironment(t *testing.T) {
	h := machine(t)
	r, err := New(h, nil, map[string]string{"EXTRA": "e", "X": "extra", "GORACE": quick["GORACE"]})
	check(t, err)
	t.Cleanup(r.Close)
	put(t, h, apply.File{Path: "/etc/rekindle/env", Mode: 0o644, Content: []byte("# a comment's quote\nX=file\nREGION=\"cn \\\"north\\\" 1\"\n\nEMPTY=\n")})
	install(t, h, "a.service", "[Service]\nType=oneshot\nEnvironment=X=unit \"Y=two words\"\nEnvironmentFile=-/etc/none\nEnvironmentFile=/etc/rekindle/env\n"+
		"ExecStart=/usr/bin/helper env=/tmp/x:X env=/tmp/y:Y env=/tmp/e:EXTRA env=/tmp/root:REKINDLE_ROOT env=/tmp/r:REGION\n")
	check(t, r.Do(t.Context(), "start", "a.service"))
	for p, want := range map[string]string{
		"/tmp/x": "file", "/tmp/y": "two words", "/tmp/e": "e", "/tmp/root": h.Root(), "/tmp/r": `cn "north" 1`,
	} {
		if got := content(t, h, p); got != want {
			t.Errorf("%s: %q", p, got)
		}
	}
	for name, says := range map[string]string{"/etc/none": "/etc/none", "/etc/bad": "NAME=value"} {
		put(t, h, apply.File{Path: "/etc/bad", Mode: 0o644, Content: []byte("A = b\n")})
		install(t, h, "b.service", "[Service]\nEnvironmentFile="+name+"\nExecStart=/usr/bin/helper\n")
		if err := r.Do(t.Context(), "start", "b.service"); err == nil || !strings.Contains(err.Error(), says) {
			t.Error(err)
		}
	}
}
