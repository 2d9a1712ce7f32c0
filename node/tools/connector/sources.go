package connector

import (
	"context"
	"fmt"
	"slices"
	"strings"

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
}

// checkSource takes the source's name, and makes it known to the cluster. It returns what a person
// must confirm before the first heartbeat, or nil.
func (c *Connector) checkSource(ctx context.Context) (*Hold, error) {
	s := c.store
	if c.authority.Interval == 0 {
		return nil, nil
	}

	hold := &Hold{Rows: c.compared.count}
	if s.Source == "" {
		profile, err := c.profile(ctx) // another connector may have started during the comparison
		if err != nil {
			return nil, err
		}

		hold.Replaces = profile.HasSource(c.cfg.Name)
	}

	absent := c.absentTypes()
	hold.LacksTypes = len(absent) > 0
	hold.Code = c.code(fmt.Sprintln("source", c.cfg.Name, hold.Replaces, absent))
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

	if s.Source == "" {
		// Stored first, or after a crash the directory would take its own announcement for another's.
		s.Source = c.cfg.Name
		if err := s.change().commit(true); err != nil {
			return nil, err
		}
	}

	return hold, c.announceSources(ctx)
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
// Before a first load that is this one, so that the others do not vouch for it while it is loaded or
// held. After a restore they are all that are newer than the backup, since their connectors may be down.
func (c *Connector) announceSources(ctx context.Context) error {
	if c.cfg.DryRun || c.store.Generation == c.authority.Generation {
		return nil
	}

	profile := c.authority.AuthorityProfile
	for _, name := range append([]string{c.cfg.Name}, c.store.AllSources...) {
		if profile.HasSource(name) {
			continue
		}

		announcement := c.authority.Heartbeat(name, c.compared.AsOf)
		announcement.Action = statuslog.AnnounceSource

		var err error
		if profile, err = c.pushHeartbeat(ctx, announcement); err != nil {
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

// In the log, the source code of a connector's event names its source, as in "sync@drugs:暂扣". The
// default source leaves its name out. In a history, it is the connector's own source whose name is
// left out. So fromConnector is false for another source's events, and they are protected like a
// person's.
const namedSourcePrefix = sourceCodePrefix + "@"

// codeInLog converts the source code of an event that the connector of a source sends.
func codeInLog(code, source string) string {
	author, _, _ := strings.Cut(code, ":")
	if author != sourceCodePrefix || source == statuslog.DefaultSource {
		return code
	}

	named := namedSourcePrefix + source + code[len(author):]
	if len(named) > statuslog.MaxSourceCodeBytes {
		return namedSourcePrefix + source
	}

	return named
}

// codeInHistory converts the source code of an event that the connector of a source reads.
func codeInHistory(code, source string) string {
	author, _, _ := strings.Cut(code, ":")
	switch {
	case source == statuslog.DefaultSource:
	case author == sourceCodePrefix:
		return namedSourcePrefix + statuslog.DefaultSource + code[len(author):]
	case author == namedSourcePrefix+source:
		return sourceCodePrefix + code[len(author):]
	}

	return code
}

func fromOtherSource(e *statuslog.Entry) bool {
	return strings.HasPrefix(e.SourceCode, namedSourcePrefix)
}

// leftOtherSource reports whether e says only that another source has lost the licence's row.
func leftOtherSource(e *statuslog.Entry) bool {
	_, word, _ := strings.Cut(e.SourceCode, ":")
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
			return takenOver && e.SourceCode == sourceCode(Missing.String())
		case fromOtherSource(&e):
			takenOver = true
		}
	}

	return false
}
