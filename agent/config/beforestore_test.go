package config

import "testing"

func TestEndpointsInTheStoreDrawAWarning(t *testing.T) {
	for name, want := range map[string]int{"s3://bucket/prod/cluster.yaml": 2, "user-data": 0, "/etc/rekindle/10-site.yaml": 0} {
		c, problems := Load(Layer{Name: name, Data: []byte("aws: {pathStyle: true, endpoints: {ec2: 'https://ec2.example.com'}}")})
		if c == nil || len(problems.Warnings()) != want {
			t.Errorf("%s: got %v, want %d warnings and no error", name, problems, want)
		}
	}
}
