package connector

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authority may keep its licences in several sources, each with a name and a connector. The
// authority is current only while every source that the cluster knows is. So the cluster must know
// them all, and two must never share a name: the heartbeats of one would hide that the other stopped.

// sourceProgress is what a state directory remembers about the authority's sources.
type sourceProgress struct {
	Source       string   // the name that the directory has taken; empty: none yet
	TypesChecked bool     // the table had every granted type, or a person has confirmed that it need not
	AllSources   []string // the authority's, as the cluster last named them
	Generation   uint64   // of the heartbeats at that time

	Instance uint64 // of its heartbeats; see statuslog.Heartbeat
	Highest  uint64 // instance that the cluster has shown for the source; a restored cluster may forget it
	Location string // of the directory when it chose Instance
}

// locate returns the host and the path of a state directory, which tell it from a copy.
func locate(dir string) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}

	path, err := filepath.Abs(dir)
	return host + ":" + path, err
}

// checkSource takes the source's name, and makes it known to the cluster. It returns what a person
// must confirm before the first heartbeat, or nil.
func (c *Connector) checkSource(ctx context.Context) (*Hold, error) {
	s := c.store
	if c.authority.Interval == 0 {
		return nil, nil
	}

	// Another connector may have started since the profile was read, so ask before anything is sent.
	profile := c.authority.AuthorityProfile
	maySend := c.unsettled || s.Source == ""
	if maySend {
		var err error
		if profile, err = c.profile(ctx); err != nil {
			return nil, err
		}
	}

	if shown := profile.HighestInstance(c.cfg.Name); shown > s.Highest {
		s.Highest = shown
		if err := s.change().commit(true); err != nil {
			return nil, err
		}
	}

	hold := &Hold{Rows: c.compared.count, TakenOver: s.Source != "" && s.Highest > s.Instance}
	hold.Replaces = hold.TakenOver || (s.Source == "" && profile.HasSource(c.cfg.Name))
	absent := c.absentTypes()
	hold.LacksTypes = len(absent) > 0
	hold.Code = c.code(fmt.Sprintln("source", c.cfg.Name, hold.Replaces, absent))
	if hold.TakenOver { // an earlier confirmation must not take the source back
		hold.Code = c.code(fmt.Sprintln(hold.Code, s.Instance))
	}

	code, err := c.confirmed()
	switch {
	case err != nil:
		return nil, err
	case code == hold.Code:
		s.TypesChecked = s.TypesChecked || hold.LacksTypes
		hold = nil
	case hold.Replaces:
		return hold, nil
	case !hold.LacksTypes:
		hold = nil
	}

	if err := c.takeSource(); err != nil {
		return nil, err
	}

	// Other connectors must not vouch for this table while it is loaded or held.
	if maySend && !c.cfg.DryRun && profile.HighestInstance(c.cfg.Name) < s.Instance {
		if profile, err = c.announce(ctx, c.cfg.Name, s.Instance); err != nil {
			return nil, err
		}
	}

	return hold, c.announceSources(ctx, profile)
}

// takeSource chooses a new instance if the directory is new, takes its source back, or is in another
// location. It may then be a copy whose original is still in use.
func (c *Connector) takeSource() error {
	s := c.store
	if s.Location == c.location && s.Instance >= s.Highest {
		return nil
	}

	s.Source = c.cfg.Name
	s.Location = c.location

	// The time is also above the instances that a restored cluster has forgotten.
	s.Instance = max(uint64(time.Now().UnixMicro()), s.Highest+1, s.Instance+1)

	// Stored first, or after a crash the directory would take its own announcement for another's.
	return s.change().commit(true)
}

// announce makes a source known to the cluster, and returns the profile after that. The instance 0
// takes the source from nobody.
func (c *Connector) announce(ctx context.Context, name string, instance uint64) (api.AuthorityProfile, error) {
	announcement := c.authority.NewHeartbeat(name, c.compared.AsOf)
	announcement.Action = statuslog.AnnounceSource
	announcement.Instance = instance
	return c.pushHeartbeat(ctx, announcement)
}

// absentTypes returns the codes of the authority's credential types that the table has no row of,
// in ascending order. They may be in a source that nobody has connected. It returns nil once that
// has been checked, and for a table without identifiers, which shows no types.
func (c *Connector) absentTypes() (absent []string) {
	found := c.compared.types
	if c.store.TypesChecked || len(found) == 0 {
		return nil
	}

	for granted := range c.compared.authority.types {
		if !found[granted] {
			absent = append(absent, granted)
		}
	}

	slices.Sort(absent)
	return absent
}

// announceSources tells the cluster, once in each generation, of the sources that it does not know.
// After a restore they are all that are newer than the backup, and their connectors may be down.
func (c *Connector) announceSources(ctx context.Context, profile api.AuthorityProfile) error {
	if c.cfg.DryRun || c.store.Generation == c.authority.Generation {
		return nil
	}

	for _, name := range append([]string{c.cfg.Name}, c.store.AllSources...) {
		if profile.HasSource(name) {
			continue
		}

		var err error
		if profile, err = c.announce(ctx, name, 0); err != nil {
			return err
		}
	}

	return c.rememberSources(c.authority.Generation, &profile)
}

// rememberSources stores the names of the sources in a profile, unless a later generation has begun,
// in which the cluster may have forgotten some.
func (c *Connector) rememberSources(generation uint64, profile *api.AuthorityProfile) error {
	if profile.Generation != generation {
		return nil
	}

	var names []string
	for _, s := range profile.Sources {
		names = append(names, s.Name)
	}

	if c.store.Generation == generation && slices.Equal(c.store.AllSources, names) {
		return nil
	}

	c.store.Generation = generation
	c.store.AllSources = names
	return c.store.change().commit(true)
}

// In the log, the source status code of a connector's event names its source, as in
// "sync@drugs:暂扣". The default source leaves its name out. In a history, it is the connector's own
// source whose name is left out. So fromConnector is false for another source's events, and they
// are protected like a person's.
const namedSourcePrefix = syncCodePrefix + "@"

// codeInLog converts the source status code of an event that the connector of a source sends.
func codeInLog(code, source string) string {
	author, _, _ := strings.Cut(code, ":")
	if author != syncCodePrefix || source == statuslog.DefaultSource {
		return code
	}

	named := namedSourcePrefix + source + code[len(author):]
	if len(named) > statuslog.MaxSourceStatusCodeBytes {
		return namedSourcePrefix + source
	}

	return named
}

// codeInHistory converts the source status code of an event that the connector of a source reads.
func codeInHistory(code, source string) string {
	author, _, _ := strings.Cut(code, ":")
	switch {
	case source == statuslog.DefaultSource:
	case author == syncCodePrefix:
		return namedSourcePrefix + statuslog.DefaultSource + code[len(author):]
	case author == namedSourcePrefix+source:
		return syncCodePrefix + code[len(author):]
	}

	return code
}

func fromOtherSource(e *statuslog.Entry) bool {
	return strings.HasPrefix(e.SourceStatusCode, namedSourcePrefix)
}

// leftOtherSource reports whether e says only that another source has lost the licence's row.
func leftOtherSource(e *statuslog.Entry) bool {
	_, word, _ := strings.Cut(e.SourceStatusCode, ":")
	return fromOtherSource(e) && e.Status == statuslog.StatusOther && word == Missing.String()
}

// movedAway reports whether this source has stated that the licence's row is missing, and another
// has stated a status since. That source answers for the licence now.
func (h *history) movedAway() bool {
	takenOver := false
	for _, e := range slices.Backward(h.entries) {
		switch {
		case e.Void:
		case fromConnector(&e):
			return takenOver && e.SourceStatusCode == sourceStatusCode(Missing.String())
		case fromOtherSource(&e):
			takenOver = true
		}
	}

	return false
}
