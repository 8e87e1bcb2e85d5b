package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/lifecycle"
	"rekindle/agent/status/progress"
)

// abandonTimeout bounds one attempt to abandon the launch. A later failed boot tries again.
const abandonTimeout = time.Minute

// abandonLaunch has the Auto Scaling group replace an instance whose launch settings cannot work. The launch hook's name comes from the
// readable part of the configuration. Without the name, the hook is left to time out.
func (a *Agent) abandonLaunch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(progress.WithWaits(ctx, a.Recorder), abandonTimeout)
	defer cancel()
	if err := a.abandon(ctx); err != nil {
		a.Logger.Warn("this instance cannot become a node, and cannot notify its Auto Scaling group: the launch hook has to time out", "error", err)
	}
}

func (a *Agent) abandon(ctx context.Context) error {
	member, err := a.groupMember(ctx)
	if err != nil {
		return err
	}
	if member.Hooks.LaunchHook == "" {
		return errors.New("no readable configuration layer sets lifecycle.launchHook")
	}
	lifecycle.Abandon(ctx, member, a.Logger)
	return nil
}

// endUnbooted completes the termination hook if the group ends the instance before the agent's services run.
func (a *Agent) endUnbooted(ctx context.Context) {
	image, _ := a.imageLayers() // the boot reports the error
	readable := config.Resolve(image...).Readable
	imds := aws.NewIMDS(aws.IMDSOptions{Endpoint: readable.AWS.Endpoints["imds"], Timeout: readable.Timeouts.Metadata, Logger: a.Logger})
	unbooted := lifecycle.Unbooted{
		Metadata: imds,
		HasPods:  a.rollouts.Running(),
		Booted:   a.heedsNotices.Load,
		HoldBack: a.members.Memory.HoldBack,
		Member:   a.groupMember,
		Logger:   a.Logger,
	}
	unbooted.Run(ctx)
}

// groupMember returns what Auto Scaling needs to know about this instance, from the readable part of the configuration.
func (a *Agent) groupMember(ctx context.Context) (lifecycle.Member, error) {
	reading, cancel := context.WithTimeout(ctx, abandonTimeout/4)
	launch, err := a.readLaunchConfig(reading) // may fail, as the boot did
	cancel()
	if launch.metadata == nil {
		return lifecycle.Member{}, err
	}
	self, err := launch.metadata.Instance(ctx)
	if err != nil {
		return lifecycle.Member{}, err
	}
	clients, err := a.connect(ctx, launch)
	if err != nil {
		return lifecycle.Member{}, err
	}

	tags, _, err := launch.metadata.Tags(ctx)
	if err != nil {
		a.Logger.Debug("tags", "error", err) // Auto Scaling knows the group, too
	}
	if cluster, err := a.readStoreLayer(ctx, clients, launch); err == nil {
		_, role, _ := facts.ParseTags(tags) // conflicting tags name no role
		launch.config = config.ResolveFor(role, slices.Concat(launch.image, cluster, launch.userData)...).Readable
	}
	return lifecycle.Member{Clients: clients, Instance: self.ID, Group: tags["aws:autoscaling:groupName"], Hooks: launch.config.Lifecycle}, nil
}
