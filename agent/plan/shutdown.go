package plan

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/config"
)

// criticalShutdown returns the role's time for critical pods. The kubelet does not start if that exceeds the operator's whole period, so
// a short period gives them a third, in whole seconds. It returns "" if the kubelet would refuse any such period.
func criticalShutdown(c *config.Config) string {
	if c.Kubelet.Config["shutdownGracePeriodByPodPriority"] != nil || turnsOff(c, "GracefulNodeShutdown") {
		return ""
	}

	const usual = 30
	var period metav1.Duration
	if period.UnmarshalJSON(fmt.Appendf(nil, "%q", c.Kubelet.Config["shutdownGracePeriod"])) != nil || period.Seconds() >= usual {
		return fmt.Sprint(usual, "s")
	}
	return fmt.Sprint(max(0, int(period.Seconds())/3), "s")
}
