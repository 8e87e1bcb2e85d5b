package config_test

import (
	"strings"
	"testing"

	"rekindle/agent/config"
)

func TestProxyMistakes(t *testing.T) {
	for text, want := range map[string]string{
		`{url: "http://alice:hunter2@proxy:3128/", noProxy: [a.example, .b.example, "*.c.example", "d:5000", 10.0.0.0/8, "::1"]}`: "",

		`{url: "proxy:3128"}`:                                "proxy.url: not the URL",
		`{url: "socks5://alice:hunter2@proxy:1080"}`:         "proxy.url: not the URL",
		`{url: "http://alice:hunter2/x@proxy:3128"}`:         "proxy.url: not the URL",
		`{url: "alice:hunter2@proxy:3128"}`:                  "proxy.url: not the URL",
		`{url: "http://alice:my hunter2@proxy:3128"}`:        "proxy.url: not the URL",
		`{url: "ftp://alice@corp.example:hunter2@proxy"}`:    "proxy.url: not the URL",
		`{noProxy: ["*corp.example"]}`:                       "proxy.noProxy[0]: not a domain",
		`{url: "http://proxy/wpad.dat"}`:                     "proxy.url: not the URL",
		`{noProxy: ["a.example,b.example"]}`:                 "proxy.noProxy[0]: not a domain",
		`{noProxy: ["*"], url: "http://alice:hunter2@p:80"}`: "proxy.noProxy[0]: not a domain",
		`{ca: /etc/ssl/company.pem}`:                         "proxy.ca: not certificates",
		`"http://alice:hunter2@proxy:3128"`:                  "proxy: ",
	} {
		var said strings.Builder
		err := config.Resolve(config.Layer{Name: "user-data", Data: []byte("proxy: " + text)}).Problems.Errors().Print(&said, true)
		if got := said.String(); err != nil || (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q without the password", text, got, want)
		}
	}
}
