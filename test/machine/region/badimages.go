package region

// The AMIs whose machines differ from those of the region's image.
const (
	NeverBoots   = "ami-000000000000dead0"
	LosesKubelet = "ami-000000000000dead1" // the kubelet fails a minute after the Node is ready, and does not start again
)

// imageFiles has the files that those AMIs add. An empty unit is masked.
var imageFiles = map[string]map[string]string{
	NeverBoots: {"/etc/systemd/system/rekindle.service": ""},
	LosesKubelet: {
		"/etc/systemd/system/kubelet.service.d/90-image.conf": "[Service]\nRuntimeMaxSec=70\nExecStartPre=/bin/mkdir /run/kubelet-has-run\n",
	},
}
