package newpod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/pelletier/go-toml/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/kube"
	"rekindle/agent/kubelet"
	"rekindle/agent/network/podnet"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
)

const (
	// askTimeout bounds the questions before and after a pod.
	askTimeout = 10 * time.Second
	// stuckAfter is how long one of the kubelet's pods must have been without a sandbox to confirm a failure.
	stuckAfter = 30 * time.Second
)

// machine implements starter on a node. Like the Prober, it is used through an interface. So it must not hold a node.Base, or the linker
// would keep every method of the AWS clients (docs/decisions/005).
type machine struct {
	Host    *host.Host
	OwnNode *latest.Value[*corev1.Node]
	Logger  *slog.Logger

	removals   *sync.WaitGroup
	removalLag time.Duration
}

// missing implements starter.
func (m machine) missing(ctx context.Context, c change, on network) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	runtime, err := kubelet.OpenRuntime(m.Host)
	if err != nil {
		return "" // start reports the error
	}
	defer runtime.Close()

	// The last unit imports images, which takes long. A runtime that has started with the plan's files can be tried meanwhile.
	if c.applied.IsZero() && (!runtime.Started().After(c.placed) || lacksImage(ctx, runtime, m.sandboxImage())) {
		return waitsForUnits
	}
	if on == hostNetwork {
		return ""
	}

	own, _, err := m.OwnNode.Get()
	if m.hasForeignPlugin(c.Want) && !nodecontroller.Status(own, err).Ready {
		return "waiting for the Node to be ready, because the network plugin may need the API server"
	}
	answer, _ := runtime.Status(ctx, &cri.StatusRequest{}) // start reports a runtime that does not answer
	for _, condition := range answer.GetStatus().GetConditions() {
		if condition.Type == cri.NetworkReady && !condition.Status {
			return "waiting for the pod network: " + condition.Message
		}
	}
	return ""
}

// sandboxImage returns the image that containerd's configuration pins, or "".
func (m machine) sandboxImage() string {
	var config struct {
		Plugins map[string]struct {
			Pinned map[string]string `toml:"pinned_images"`
		} `toml:"plugins"`
	}
	data, err := m.Host.Read("/etc/containerd/config.toml")
	if err != nil || toml.Unmarshal(data, &config) != nil {
		return ""
	}
	return config.Plugins["io.containerd.cri.v1.images"].Pinned["sandbox"]
}

// lacksImage reports whether the runtime may have to pull an image.
func lacksImage(ctx context.Context, runtime *kubelet.Runtime, image string) bool {
	answer, err := runtime.Images.ImageStatus(ctx, &cri.ImageStatusRequest{Image: &cri.ImageSpec{Image: image}})
	return err != nil || answer.Image == nil
}

// hasForeignPlugin reports whether pods get their network from more than the agent's own CNI configuration.
func (m machine) hasForeignPlugin(want *plan.Plan) bool {
	if want.Network == nil || want.Network.Mode == facts.ModeNone {
		return true
	}

	dir, own := path.Split(podnet.ConfigPath)
	names, _ := m.Host.List(path.Clean(dir))
	precedes := func(name string) bool {
		return name < own && slices.Contains([]string{".conflist", ".conf", ".json"}, path.Ext(name))
	}

	type plugin struct{ Type string }
	var config struct{ Plugins []plugin }
	data, _ := m.Host.Read(podnet.ConfigPath)
	isChained := func(p plugin) bool { return p.Type != "ptp" && p.Type != "portmap" }
	return slices.ContainsFunc(names, precedes) || json.Unmarshal(data, &config) == nil && slices.ContainsFunc(config.Plugins, isChained)
}

// checkResolvConf fails if the kubelet's resolvConf is missing. The kubelet opens that file for each sandbox (pkg/kubelet/network/dns).
func (m machine) checkResolvConf() error {
	var config struct {
		ResolvConf string `json:"resolvConf"`
	}
	if kubelet.ReadConfig(m.Host, &config) != nil || config.ResolvConf == "" {
		return nil
	}
	if _, err := m.Host.Read(config.ResolvConf); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the kubelet's resolvConf %s does not exist", config.ResolvConf)
	}
	return nil
}

// others implements starter. Pods that cannot be read do not count.
func (m machine) others(ctx context.Context, c change, on network, since time.Time) (o others) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	runtime, err := kubelet.OpenRuntime(m.Host)
	if err != nil {
		return o
	}
	defer runtime.Close()

	if since.IsZero() {
		since = c.applied
		if restarted := runtime.Started(); restarted.After(c.placed) {
			since = restarted
		}
	}
	o.started = !since.IsZero() && runtime.HasStartedPod(ctx, since, on == podNetwork)
	o.waiting = on == podNetwork && m.hasForeignPlugin(c.Want) && hasStuckPod(ctx, c.Target)
	return o
}

func hasStuckPod(ctx context.Context, t Target) bool {
	client, err := t.Client()
	if err != nil {
		return false
	}
	own := metav1.ListOptions{FieldSelector: "spec.nodeName=" + t.Want.Node + ",status.phase=Pending", ResourceVersion: "0"}
	pods, err := kube.List[corev1.Pod](ctx, client, kube.Pods, "", own)
	return err == nil && slices.ContainsFunc(pods, isStuck)
}

// isStuck reports whether a pod waits for its network. A pod that names a volume or a runtime class does not count, because it may be
// waiting for the volume or the runtime.
func isStuck(p corev1.Pod) bool {
	mayBeMissing := func(v corev1.Volume) bool { return v.Projected == nil && v.EmptyDir == nil }
	if p.Spec.HostNetwork || p.Spec.RuntimeClassName != nil || slices.ContainsFunc(p.Spec.Volumes, mayBeMissing) {
		return false
	}
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		lacksSandbox := c.Type == corev1.PodReadyToStartContainers && c.Status == corev1.ConditionFalse
		return lacksSandbox && time.Since(c.LastTransitionTime.Time) >= stuckAfter
	})
}
