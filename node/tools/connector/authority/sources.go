package authority

import (
	"context"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authority may keep its licences in several sources, each with a name and a connector. The
// authority is current only while every source known to the cluster is current. So the cluster must
// know them all, and two must never share a name: the heartbeats of one would hide that the other
// stopped.

// registerSource claims the source's name, and announces it and any other source that the cluster has forgotten. If a
// person must confirm the name first, it only returns that hold.
func (a *Authority) registerSource(ctx context.Context) (_ *limit.Hold, err error) {
	if a.info.Interval == 0 { // an announcement is a heartbeat, and so needs an interval
		return nil, nil
	}

	// Another connector may have started since the profile was read, so ask before anything is sent.
	profile := a.info.AuthorityProfile
	isAboutToSend := a.agenda.needsReconcile || a.store.Source == ""
	if isAboutToSend {
		if profile, err = a.session.Profile(ctx); err != nil {
			return nil, err
		}
	}

	if err := a.saveHighestInstance(&profile); err != nil {
		return nil, err
	}

	if hold := a.newChecker().Source(a.shared.SourceName, &profile); hold != nil {
		return hold, nil
	}

	if err := a.claimSource(); err != nil {
		return nil, err
	}

	if isAboutToSend {
		if profile, err = a.announceClaim(ctx, profile); err != nil {
			return nil, err
		}
	}

	return nil, a.announceMissingSources(ctx, profile)
}

// saveHighestInstance stores the instance that profile shows for the source, if that is the highest so far.
func (a *Authority) saveHighestInstance(profile *api.AuthorityProfile) error {
	instance := profile.HighestSourceInstance(a.shared.SourceName)
	if instance <= a.store.HighestInstance {
		return nil
	}

	a.store.HighestInstance = instance
	return a.store.SaveRecord()
}

// announceClaim announces this directory's instance unless profile shows it already, and returns the latest profile.
// From then on, the heartbeats of other connectors cannot keep the authority current while this table is still being
// loaded or held.
func (a *Authority) announceClaim(ctx context.Context, profile api.AuthorityProfile) (api.AuthorityProfile, error) {
	isAnnounced := profile.HighestSourceInstance(a.shared.SourceName) >= a.store.Instance
	if isAnnounced || a.shared.IsDryRun {
		return profile, nil
	}

	return a.announceSource(ctx, a.shared.SourceName, a.store.Instance)
}

// claimSource chooses a new instance if the directory is new, is taking its source back, or is in a
// different location. A directory in a different location may be a copy whose original is still in
// use.
func (a *Authority) claimSource() error {
	s := a.store
	if s.Location == a.shared.Location && s.Instance >= s.HighestInstance {
		return nil
	}

	s.Source = a.shared.SourceName
	s.Location = a.shared.Location

	// The new instance must be above all earlier ones. Those that a restored cluster has forgotten are unknown, but
	// they are below the present time.
	s.Instance = max(uint64(time.Now().UnixMicro()), s.HighestInstance+1, s.Instance+1)

	// The instance is stored before it is announced. Otherwise, after a crash, the connector would
	// mistake its own announcement for that of another directory.
	return s.SaveRecord()
}

// announceSource makes a source known to the cluster, and returns the updated profile. Instance 0
// does not take the source away from any connector.
func (a *Authority) announceSource(ctx context.Context, name string, instance uint64) (api.AuthorityProfile, error) {
	announcement := a.info.NewHeartbeat(name, a.table.comparison.AsOf)
	announcement.Action = statuslog.AnnounceSource
	announcement.Instance = instance
	return a.pushHeartbeat(ctx, announcement)
}

// announceMissingSources tells the cluster, once per generation, about the sources that it does not
// know. After a restore, these are all the sources that are newer than the backup, and their
// connectors may be down.
func (a *Authority) announceMissingSources(ctx context.Context, profile api.AuthorityProfile) error {
	if a.shared.IsDryRun || a.store.Generation == a.info.Generation {
		return nil
	}

	for _, name := range append([]string{a.shared.SourceName}, a.store.AllSources...) {
		if profile.HasSource(name) {
			continue
		}

		var err error
		if profile, err = a.announceSource(ctx, name, 0); err != nil {
			return err
		}
	}

	return a.saveSourceNames(a.info.Generation, &profile)
}

// saveSourceNames stores the names of the sources in a profile, unless a later generation has
// begun, in which the cluster may have forgotten some.
func (a *Authority) saveSourceNames(generation uint64, profile *api.AuthorityProfile) error {
	if profile.Generation != generation {
		return nil
	}

	var names []string
	for _, s := range profile.Sources {
		names = append(names, s.Name)
	}

	if a.store.Generation == generation && slices.Equal(a.store.AllSources, names) {
		return nil
	}

	a.store.Generation = generation
	a.store.AllSources = names
	return a.store.SaveRecord()
}
