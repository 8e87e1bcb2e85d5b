package region

import (
	"maps"
	"net"

	"sigs.k8s.io/yaml"

	"rekindle/test/fake/cloud"
)

// API returns the endpoint of all services except S3.
func (r *Region) API() string { return "http://" + r.net.api() }

// imageConfig returns the configuration layer in this region's AMI: the API endpoints and the settings for a node on a loopback address. A
// real AMI needs at most the store.
func (r *Region) imageConfig(i *cloud.Instance) (string, error) {
	api := r.API()
	c := map[string]any{
		"aws": map[string]any{"pathStyle": true, "endpoints": map[string]string{
			"ec2": api, "autoscaling": api, "sts": api, "ssm": api, "kms": api, "route53": api, "s3": r.S3.URL(),
			"imds": "http://" + imdsAddress(i.PrivateIP), // for commands run by hand
		}},
		// Containers need root and cgroups: a laboratory runs etcd as a process.
		"etcd": map[string]any{"runAs": "unit"},
		"kubelet": map[string]any{
			"config": map[string]any{"address": i.PrivateIP.String(), "healthzBindAddress": i.PrivateIP.String()},
		},
		"metrics": map[string]any{"listen": net.JoinHostPort(i.PrivateIP.String(), "3989")},
	}
	maps.Copy(c, r.options.Config)
	text, err := yaml.Marshal(c)
	return string(text), err
}
