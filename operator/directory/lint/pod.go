package lint

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// fileFlag matches the names of flags whose value is a file.
var fileFlag = regexp.MustCompile(`(file|config)$|^(audit-log-path|kubelet-client-(key|certificate)|kubelet-certificate-authority)$`)

// otherPathFlag matches those whose value is a directory, a socket, or several files.
var otherPathFlag = regexp.MustCompile(`^(tls-sni-cert-key|cert-dir|flex-volume-plugin-dir|service-account-signing-endpoint)$|filepath`)

// NamesFile reports whether a flag's value is a path on the node.
func NamesFile(flag string) bool {
	return fileFlag.MatchString(flag) || otherPathFlag.MatchString(flag)
}

// pod checks a component's static pod as it is rendered, whichever template and patches have made it.
func (l *linter) pod(c component) {
	var pod corev1.Pod
	if err := yaml.Unmarshal([]byte(l.file("/etc/kubernetes/manifests/"+c.name+".yaml")), &pod); err != nil || len(pod.Spec.Containers) == 0 {
		return
	}
	container := pod.Spec.Containers[0]
	words := slices.Concat(container.Command, container.Args)

	for _, word := range words {
		name, file, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		if strings.HasPrefix(word, "--") && strings.HasPrefix(file, "/") && fileFlag.MatchString(name) && !strings.HasPrefix(file, "/dev/") {
			l.mounted(c, container.VolumeMounts, name, file)
		}
	}

	flags := parseFlags(words)
	l.protectiveFlags(c, flags)
	if c.name == "kube-apiserver" {
		l.encryption(flags)
		l.anonymousRequests(flags)
		l.admissionPlugins(c, flags)
	}
}

// parseFlags returns the flags of a command, which may be a shell's script. A flag without a value is "true". The values of a repeated
// list are joined, as pflag does.
func parseFlags(command []string) map[string]string {
	flags, words := map[string]string{}, strings.Fields(strings.Join(command, " "))
	for i, word := range words {
		word, isFlag := strings.CutPrefix(word, "--")
		name, value, hasValue := strings.Cut(word, "=")
		switch {
		case !isFlag:
			continue
		case hasValue:
		case i+1 < len(words) && !strings.HasPrefix(words[i+1], "-"):
			value = words[i+1]
		default:
			value = "true"
		}

		if flags[name] != "" && (strings.HasSuffix(name, "-plugins") || name == "authorization-mode") {
			value = flags[name] + "," + value
		}
		flags[name] = value
	}
	return flags
}

// mounted checks that the pod can read the file that a flag names, or write its audit log to the node.
func (l *linter) mounted(c component, mounts []corev1.VolumeMount, flag, file string) {
	writes := flag == "audit-log-path"
	covered := slices.ContainsFunc(mounts, func(m corev1.VolumeMount) bool {
		return strings.HasPrefix(file+"/", strings.TrimSuffix(m.MountPath, "/")+"/") && !(writes && m.ReadOnly)
	})
	if covered {
		return
	}

	report := l.fail
	if c.Image != "" { // the file may be in the image
		report = l.warn
	}
	setting := c.setting + ".extraArgs." + flag
	if writes {
		report(setting, "the audit log would be written inside the container, and lost with it",
			"use /var/log/kubernetes, or add its directory to "+c.setting+".mounts with writable: true")
		return
	}
	report(setting, fmt.Sprintf("the pod of %s does not mount %s", c.name, file), "add it to "+c.setting+".mounts")
}

// encryption checks that the API server can read the Secrets that it has encrypted.
func (l *linter) encryption(flags map[string]string) {
	encrypts := len(l.config.Kubernetes.EncryptionKeys) > 0 || l.config.Kubernetes.EncryptionConfig != ""
	if encrypts && flags["encryption-provider-config"] == "" {
		l.fail("kubernetes.encryptionKeys", "the API server's pod has no --encryption-provider-config, so it cannot encrypt or decrypt Secrets",
			"an overlay or a patch has dropped it: start again from this release's kube-apiserver.yaml.tmpl")
	}
}
