package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
	"rekindle/internal/egress"
	"rekindle/operator/iam"
)

// attempt is one permission on one resource, with a request that needs it and changes nothing.
type attempt struct {
	action, resource string
	try              func(context.Context) error
	// optional is set if the node works without the permission, only more slowly. Policies of earlier releases lack those.
	optional bool
}

const (
	policyRemedy = "give the node's role the policy that `rekindle iam` prints"
	// slower says what the lack of an optional permission costs.
	slower = "so a dead machine's successor waits minutes longer"
)

// isOptional reports whether a policy has an action only to end condemned instances sooner.
func isOptional(policy iam.Policy, action string) bool {
	replaces := slices.ContainsFunc(policy.Statement, func(s iam.Statement) bool { return slices.Contains(s.Action, "autoscaling:SetInstanceHealth") })
	return action == "ec2:TerminateInstances" || action == "autoscaling:DescribeAutoScalingGroups" && !replaces
}

// checkPermissions tries what `rekindle iam` prints for the node. That also shows whether each service is reachable. Without conditional
// writes, a write cannot be tried without writing.
func checkPermissions(ctx context.Context, s Settings, conditional bool) []Finding {
	policy := s.Policy()
	p := prober{clients: s.Clients, region: s.Config.AWS.Region, instance: s.Instance, group: s.Group, conditional: conditional}
	attempts, untried := p.attempts(policy)

	if len(s.Plan.Etcd) > 0 { // masters ask STS who a joining node is
		attempts = append(attempts, attempt{action: "sts:GetCallerIdentity", resource: "*", try: func(ctx context.Context) error {
			_, err := s.Clients.STS().GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
			return err
		}})
	}
	return judgeAttempts(ctx, attempts, untried)
}

// attempts returns the attempts for a policy, and the actions that have none.
func (p prober) attempts(policy iam.Policy) (all []attempt, untried []string) {
	for _, s := range policy.Statement {
		for _, action := range s.Action {
			for _, resource := range s.Resource {
				if try := p.probe(s, action, resource); try != nil {
					all = append(all, attempt{action: action, resource: resource, try: try, optional: isOptional(policy, action)})
				} else {
					untried = append(untried, action)
				}
			}
		}
	}
	return all, slices.Compact(slices.Sorted(slices.Values(untried)))
}

func judgeAttempts(ctx context.Context, attempts []attempt, untried []string) []Finding {
	errs := make([]error, len(attempts))
	checks := make([]check, len(attempts))
	for i, a := range attempts {
		checks[i].run = func(ctx context.Context) []Finding {
			errs[i] = a.try(ctx)
			return nil
		}
	}
	runAll(ctx, checks...)

	var denied []Finding
	silent := map[string]error{} // by service; nil if it has answered
	needed := map[string]bool{}  // the services of permissions that are not optional
	for i, a := range attempts {
		service, _, _ := strings.Cut(a.action, ":")
		needed[service] = needed[service] || !a.optional
		switch err := errs[i]; {
		case err != nil && codeOf(err) == "":
			silent[service] = err
			continue
		case aws.Denied(err) && a.optional:
			denied = append(denied, problem(Warning, policyRemedy, "%s is denied, %s", a.action, slower)...)
		case aws.Denied(err):
			denied = append(denied, problem(Failed, policyRemedy, "%s is denied on %s", a.action, a.resource)...)
		case isRefusedCaller(err):
			denied = append(denied, fromError(Failed, err)...)
		}
		if _, known := silent[service]; !known {
			silent[service] = nil
		}
	}

	endpoints := judgeServices(silent, needed)
	maps.DeleteFunc(silent, func(service string, _ error) bool { return !needed[service] })
	return slices.Concat(named("endpoints", endpoints), named("permissions", judgeDenials(denied, silent, untried)))
}

// isRefusedCaller reports whether a service has refused the credentials or the time, before it looked at any permission.
func isRefusedCaller(err error) bool {
	reason, _ := reasons.Of(aws.Explain(err))
	return err != nil && reason == reasons.CredentialsMissing
}

func judgeServices(silent map[string]error, needed map[string]bool) (problems []Finding) {
	services := slices.Sorted(maps.Keys(silent))
	for _, service := range services {
		err := silent[service]
		if err == nil {
			continue
		}

		remedy := cmp.Or(egress.Remedy(err), "add a VPC endpoint for "+service+", or a route to the internet")
		why := reasons.Message(aws.Explain(err))
		if needed[service] {
			problems = append(problems, problem(Failed, remedy, "%s does not answer: %s", service, why)...)
		} else {
			problems = append(problems, problem(Warning, remedy, "%s does not answer, %s: %s", service, slower, why)...)
		}
	}
	return orPassed(problems, "these answer: %s", strings.Join(services, ", "))
}

func judgeDenials(denied []Finding, silent map[string]error, untried []string) []Finding {
	if len(denied) > 0 {
		return slices.Compact(denied)
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(silent)), func(err error) bool { return err != nil }) {
		return problem(Unknown, "", "none is denied by the services that answer")
	}
	if len(untried) == 0 {
		return passed("none is denied")
	}
	return passed("none is denied; not tried: %s", strings.Join(untried, ", "))
}
