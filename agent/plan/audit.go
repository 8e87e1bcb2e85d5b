package plan

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// AuditLog returns the file on the node to which the plan's API server writes its audit log, or "".
func (p *Plan) AuditLog() string {
	var pod corev1.Pod
	at := slices.IndexFunc(p.Files, func(f File) bool { return f.Path == apiServerManifest })
	if at < 0 || yaml.Unmarshal([]byte(p.Files[at].Content), &pod) != nil || len(pod.Spec.Containers) == 0 {
		return ""
	}

	server, file := pod.Spec.Containers[0], ""
	for _, flag := range slices.Concat(server.Command, server.Args) {
		if value, ok := strings.CutPrefix(flag, "--audit-log-path="); ok {
			file = path.Clean(value)
		}
	}

	var mount corev1.VolumeMount
	for _, m := range server.VolumeMounts {
		m.MountPath = path.Clean(m.MountPath)
		if strings.HasPrefix(file+"/", m.MountPath+"/") && len(m.MountPath) > len(mount.MountPath) {
			mount = m
		}
	}
	for _, volume := range pod.Spec.Volumes {
		if volume.Name == mount.Name && volume.HostPath != nil {
			return path.Join(volume.HostPath.Path, mount.SubPath, strings.TrimPrefix(file, mount.MountPath))
		}
	}
	return ""
}

// warnOfAuditLog says why audit.upload has no effect.
func (m *maker) warnOfAuditLog() {
	switch {
	case !m.config.Audit.Upload || m.find(apiServerManifest) < 0:
	case m.config.Assets.Unverified:
		m.warn("audit.upload: nothing is uploaded with assets.unverified, because nodes would list every object: publish, and remove that setting")
	case m.plan.AuditLog() == "":
		m.warn("audit.upload: the API server writes no audit log to the node: give audit-log-path a file in /var/log/kubernetes")
	}
}
