package timeline

import (
	"fmt"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/statustest"
)

// Boot timeline fixtures for the charts. Times are in milliseconds since the start.

// step wraps a span with builder methods.
type step struct{ *progress.Span }

func span(name string, from, to float64, steps ...step) step {
	at := func(ms float64) time.Time {
		return statustest.BootStart.Add(time.Duration(ms * float64(time.Millisecond)))
	}
	s := &progress.Span{Name: name, Start: at(from), End: at(to), Attempts: 1}
	for _, below := range steps {
		s.Steps = append(s.Steps, below.Span)
	}
	return step{s}
}

func (s step) moved(bytes int64) step  { s.Bytes = bytes; return s }
func (s step) tries(n int) step        { s.Attempts = n; return s }
func (s step) failed(text string) step { s.Error = text; return s }
func (s step) unfinished() step        { s.End = time.Time{}; return s }

func timeline(id progress.Identity, root step) *progress.Timeline {
	taken := root.End
	if taken.IsZero() {
		taken = statustest.BootStart.Add(3 * time.Second)
	}
	return &progress.Timeline{Root: root.Span, Identity: id, Taken: taken}
}

func imdsSpan() step {
	return span("imds", 4, 31,
		span("token", 4, 9),
		span("identity", 9, 17),
		span("tags", 9, 31).tries(3),
	)
}

// masterBoot is a cold boot of 4.2 s: everything comes over the network.
func masterBoot() *progress.Timeline {
	objects := []step{
		span("images/kube-apiserver-v1.37.2.tar", 96, 2_640).moved(600 << 20),
		span("bin/kubelet", 97, 702).moved(58 << 20),
		span("bin/containerd", 97, 560).moved(41 << 20),
		span("bin/etcd", 98, 410).moved(26 << 20),
		span("bin/etcdctl", 98, 377).moved(18 << 20),
		span("bin/runc", 98, 240).moved(10 << 20),
		span("bin/kubectl", 241, 790).moved(57 << 20),
		span("bin/ecr-credential-provider", 380, 604).moved(22 << 20).tries(2),
		span("images/pause-3.10.tar", 412, 455).moved(340 << 10),
		span("images/kube-controller-manager-v1.37.2.tar", 562, 1_210).moved(93 << 20),
		span("images/kube-scheduler-v1.37.2.tar", 606, 1_090).moved(71 << 20),
		span("cni/plugins-v1.9.0.tgz", 704, 986).moved(52 << 20),
	}
	return timeline(statustest.MasterID, span("boot", 0, 4_207,
		imdsSpan(),
		span("config", 31, 58, span("store cluster.yaml", 33, 57).moved(3_412)),
		span("store manifest", 58, 94).moved(41_700),
		span("assets", 95, 2_655, objects...),
		span("etcd main", 95, 3_020,
			span("decide", 95, 214),
			span("restore", 214, 1_830, span("snapshot.zst", 220, 1_180).moved(212<<20), span("verify", 1_180, 1_829)),
			span("wait: member healthy", 2_655, 3_018),
		),
		span("files", 3_020, 3_061),
		span("units", 3_061, 4_205,
			span("containerd.service", 3_062, 3_420),
			span("kubelet.service", 3_421, 4_203),
		),
	))
}

// failedBoot fails on an object that is corrupt in every source, while another step is still running.
func failedBoot() *progress.Timeline {
	corrupt := "object bin/kubelet: chunk 3 of objects/ab12cd34: sha256 mismatch on s3://prod-store/k8s and " +
		"https://mirror.example.cn/k8s <tampered?>"
	id := statustest.MasterID
	id.Role = "minion"
	return timeline(id, span("boot", 0, 41_230,
		imdsSpan(),
		span("wait: tags role", 31, 30_410).tries(58),
		span("config", 30_410, 30_450),
		span("store manifest", 30_450, 30_490).moved(41_700),
		span("assets", 30_490, 41_225,
			span("bin/containerd", 30_491, 31_022).moved(41<<20),
			span("bin/kubelet", 30_491, 41_222).moved(116<<20).tries(6).failed(corrupt),
			span("images/pause-3.10.tar", 31_022, 0).moved(340<<10).unfinished(),
		).failed("assets: "+corrupt),
	).failed("assets: "+corrupt))
}

// warmBoot finds everything in the cache.
func warmBoot() *progress.Timeline {
	id := statustest.MasterID
	id.Role = "loadbalancer"
	return timeline(id, span("boot", 0, 90,
		span("imds", 1, 8, span("token", 1, 3), span("identity", 3, 5), span("tags", 3, 8)),
		span("config", 8, 9.4),
		span("store manifest", 9.4, 21).moved(41_700),
		span("assets", 21, 22.1),
		span("files", 22.1, 28),
		span("units", 28, 89.7, span("containerd.service", 28.2, 61), span("kubelet.service", 61, 89.6)),
	))
}

// crowdedBoot has more objects than a terminal has lines.
func crowdedBoot() *progress.Timeline {
	var objects []step
	for i := range 90 {
		from := 120 + float64(i/8)*90 + float64(i%8)*7
		objects = append(objects, span(fmt.Sprintf("objects/%02x/layer-%03d.tar.zst", i*37%256, i), from, from+60+float64(i*31%70)).
			moved(int64(4+i%9)<<20))
	}
	objects = append(objects, span("images/big.tar", 121, 3_900).moved(600<<20))
	return timeline(statustest.MasterID, span("boot", 0, 4_100, imdsSpan(), span("assets", 110, 3_910, objects...), span("units", 3_910, 4_090)))
}

// runningBoot is a boot that is still in progress.
func runningBoot() *progress.Timeline {
	return timeline(progress.Identity{}, span("boot", 0, 0,
		span("imds", 4, 20),
		span("assets", 95, 0, span("bin/kubelet", 97, 702).moved(58<<20), span("bin/etcd", 98, 0).moved(3<<20).unfinished()).unfinished(),
	).unfinished())
}
