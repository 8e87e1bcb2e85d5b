package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/store/storekey"
)

// reportsWithin is how young a bulletin must be to show that its agent runs. It is the time for which a server's bulletin lasts.
const reportsWithin = 50 * time.Second

// Evidence is what is known of the members that are to be marked as lost.
type Evidence struct {
	States  map[string]aws.InstanceState // by instance; empty if EC2 was not asked
	Answers bool                         // a quorum responded
	// Accepted are the instances that the operator gives up although they are still shutting down.
	Accepted []string
}

// accepts reports whether the operator has accepted the risk of an instance, and EC2 confirms that it can never be started again.
func (e Evidence) accepts(instance string) bool {
	state := e.States[instance]
	return slices.Contains(e.Accepted, instance) && (state == aws.ShuttingDown || state.Gone())
}

// againstInstances returns the objections that EC2's states and a quorum raise. No remedy advises terminating an instance twice.
func (e Evidence) againstInstances(lost []etcd.Member) (all []Objection) {
	var alive, said, ending, unconfirmed []string
	unaccepted := false
	for _, m := range lost {
		switch state := e.States[m.Instance]; {
		case e.accepts(m.Instance):
		case state == aws.ShuttingDown:
			ending = append(ending, m.Instance)
		case state.MayRun():
			alive, said, unaccepted = append(alive, m.Instance), append(said, m.Instance+" is "+string(state)), true
		case slices.Contains(e.Accepted, m.Instance):
			unconfirmed = append(unconfirmed, m.Instance)
		default:
			unaccepted = true
		}
	}

	if e.Answers && unaccepted {
		all = append(all, Objection{
			Why:    "a quorum of etcd answers: the cluster is running, and replaces a member by itself once its instance is terminated",
			Remedy: "terminate the instance: the next master takes its place",
		})
	}
	if len(alive) > 0 {
		all = append(all, Objection{
			Why: fmt.Sprintf("EC2 says that %s: an etcd that still runs there unnoticed could continue as a second cluster",
				strings.Join(said, ", ")),
			Remedy: "terminate, or at least stop: aws ec2 terminate-instances --instance-ids " + strings.Join(alive, " "),
		})
	}
	if len(unconfirmed) > 0 {
		all = append(all, Objection{
			Why:    "EC2 does not confirm that " + strings.Join(unconfirmed, ", ") + " is shutting-down, so its etcd may run, or start again",
			Remedy: "check --region and your credentials; if the instance is stopped, start or terminate it",
		})
	}
	if len(ending) > 0 {
		all = append(all, Objection{
			Why: fmt.Sprintf("EC2 says that %s is shutting-down: %s", strings.Join(ending, ", "), etcd.ShuttingDownRisk),
			Remedy: "wait until EC2 has terminated it; the masters then go on by themselves. To accept the risk, give --shutting-down " +
				strings.Join(ending, ",") + " in place of --lost or --all",
		})
	}
	return all
}

// AgainstReporting objects to giving up instances that are shutting down while their agents still report. Such an agent stores the
// last writes, and would withdraw the mark. now is the time by the store's clock.
func (o *Operator) AgainstReporting(ctx context.Context, e Evidence, now time.Time) (all []Objection) {
	for _, id := range e.Accepted {
		found, err := o.Store.Blobs(ctx, storekey.Bulletin(id))
		if err != nil {
			all = append(all, Objection{
				Why:    fmt.Sprintf("it is unknown whether %s still reports: %v", id, err),
				Remedy: "allow s3:ListBucket on the store, and try again",
			})
		}
		if len(found) > 0 && now.Sub(found[0].Modified) <= reportsWithin && !e.States[id].Gone() {
			all = append(all, Objection{
				Why:    fmt.Sprintf("%s reported %s, so it still runs, and may be storing its last writes", id, Age(now, found[0].Modified)),
				Remedy: "wait until it has been silent for a minute",
			})
		}
	}
	return all
}
