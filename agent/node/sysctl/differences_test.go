package sysctl

import "testing"

func TestDiffers(t *testing.T) {
	for _, c := range []struct {
		wanted, now          string
		mayBeHigher, differs bool
	}{
		{wanted: "1", now: "1\n"},
		{wanted: "1", now: "0\n", differs: true},
		{wanted: "0x10", now: "16\n"},
		{wanted: "4", now: "4\t4\t1\t7\n"},
		{wanted: "4096 87380 100", now: "4096\t87380\t200\n", differs: true},
		{wanted: "8192", now: "9000\n", mayBeHigher: true},
		{wanted: "8192", now: "128\n", mayBeHigher: true, differs: true},
		{wanted: "bbr", now: "cubic\n", differs: true},
		{wanted: "1,2,3", now: "1-3\n"},
	} {
		if got := differs(c.wanted, c.now, c.mayBeHigher); got != c.differs {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
