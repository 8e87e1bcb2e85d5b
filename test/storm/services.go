package storm

import (
	"context"
	"net/netip"
	"time"

	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/fake/vpc"
)

// slow is how late a slow service answers.
const slow = 3 * time.Second

var troubles = []string{"away", "slow", "throttling", "loses answers"}

func troubleS3(ctx context.Context, s *storm, h *Happening) error {
	faults := []s3.Fault{{Do: s3.Reset}, {Do: s3.Latency(slow)}, {Do: s3.SlowDown, Probability: 0.75}, {Do: s3.Lost, Probability: 0.5}}
	h.note(troubles[h.Pick%len(faults)])
	defer s.S3.Faults().Add(faults[h.Pick%len(faults)]).Remove()
	pass(ctx, h.Length)
	return nil
}

func trouble(service string) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		faults := []cloud.Fault{{Do: cloud.BlackHole}, {Do: cloud.Latency(slow)}, {Do: cloud.Throttle, Probability: 0.75}}
		fault := faults[h.Pick%len(faults)]
		fault.Service = service
		h.note(troubles[h.Pick%len(faults)])

		defer s.Cloud.Faults().Add(fault).Remove()
		pass(ctx, h.Length)
		return nil
	}
}

// cutZone cuts a zone's instances off from everything, while EC2 says `running`. Simulated nodes share a network, so they freeze.
func cutZone(ctx context.Context, s *storm, h *Happening) error {
	subnets := s.Cloud.Subnets()
	zone := subnets[h.Pick%len(subnets)].Zone
	h.note(zone)

	cut := func(i *cloud.Instance, isCut bool) {
		if s.Net == nil {
			_ = s.setFrozen(i.ID, isCut) // it may be terminated
			return
		}
		s.Net.Between([]netip.Addr{i.PrivateIP}, []netip.Addr{{}}, vpc.Link{Cut: isCut})
	}
	for _, n := range s.Nodes() {
		if i := s.Cloud.Instance(n.ID); i.Zone == zone {
			cut(i, true)
			defer cut(i, false)
		}
	}
	pass(ctx, h.Length)
	return nil
}

// link spoils the way from any node to a master.
func link(l vpc.Link) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		all := s.Nodes()
		to, err := s.victim(h, masters)
		if err != nil || s.Net == nil || len(all) < 2 {
			return errLeftOut
		}
		from := all[h.Pick%len(all)].ID
		if from == to.ID {
			from = all[(h.Pick+1)%len(all)].ID
		}
		h.note("from " + from)

		address := s.Cloud.Instance(from).PrivateIP
		s.Net.Shape(address, to.PrivateIP, l)
		defer s.Net.Shape(address, to.PrivateIP, vpc.Link{})
		pass(ctx, h.Length)
		return nil
	}
}

// webhook is that of a policy engine whose pods are gone.
const webhook = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: storm}
webhooks:
- name: storm.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  clientConfig: {service: {namespace: default, name: gone}}
  rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE, DELETE], resources: ["*"]}]
`

func closeWebhook(ctx context.Context, s *storm, h *Happening) error {
	if s.Kubectl == nil {
		return errLeftOut
	}
	s.hadWebhook.Store(true)
	if _, err := s.Kubectl(ctx, webhook, "apply", "--request-timeout=10s", "-f", "-"); err != nil {
		h.note("the API does not answer")
	}
	pass(ctx, h.Length)
	return insist(ctx, "the webhook's removal", s.removeWebhook)
}

func (s *storm) removeWebhook(ctx context.Context) error {
	_, err := s.Kubectl(ctx, "", "delete", "--request-timeout=10s", "--ignore-not-found", "--wait=false", "validatingwebhookconfiguration/storm")
	return err
}
