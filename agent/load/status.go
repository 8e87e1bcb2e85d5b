package load

import (
	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// reportIdentity records the node's identity in the status.
func (l *Loader) reportIdentity(in *node.Inputs) {
	self := in.Facts.Instance
	name, _ := self.NodeName(in.Config.Node.Name) // plan.Make rejects an invalid name
	l.Recorder.SetIdentity(status.Identity{Cluster: in.Config.Cluster, Role: in.Config.Role, Instance: self.ID, Node: name,
		Zone: self.Zone, Region: self.Region, Partition: self.Partition})
}

// reportAssets records the asset sources and any problems with them in the status.
func (l *Loader) reportAssets(objects *assets.Store, sources []assets.Source) {
	state := objects.State()
	shown := status.Assets{Source: state.Source, Manifest: state.Manifest, Signed: state.Signed,
		Verified: !state.Unverified, Stale: state.Stale != "", Objects: state.Objects}
	for _, object := range objects.Manifest().Objects {
		shown.Bytes += object.Size
	}
	for _, source := range sources {
		if name := source.String(); name != state.Source {
			shown.Mirrors = append(shown.Mirrors, name)
		}
	}
	l.Recorder.SetAssets(shown)
	l.Recorder.Resolve(reasons.AssetsUnverified)
	l.Recorder.Resolve(reasons.ManifestStale)
	if state.Unverified {
		l.Recorder.Warn(reasons.AssetsUnverified, "", state.Source+" has no manifest: nothing that it delivers is verified")
	}
	if state.Stale != "" {
		l.Recorder.Warn(reasons.ManifestStale, "", state.Stale)
	}
}

// ReportPublication shows n's publication in the status again, after a load of another publication has replaced it.
func (l *Loader) ReportPublication(n *node.Node) {
	if options, err := l.StoreOptions(n.Clients, &n.Config, node.CacheDir); err == nil {
		l.reportAssets(n.Objects, options.Sources)
	}
	l.reportIdentity(n.Inputs)
}

// reportNewest warns about the newest manifest, for a node that boots an older publication.
func (l *Loader) reportNewest(newest *assets.Store, err error) {
	if err != nil {
		l.Recorder.SetWarnings(reasons.ManifestStale, "run `rekindle publish` again", "the newest manifest is unusable: "+reasons.Message(err))
	} else if stale := newest.State().Stale; stale != "" {
		l.Recorder.SetWarnings(reasons.ManifestStale, "", stale)
	}
}
