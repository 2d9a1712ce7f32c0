// Package recovery brings a cluster on again that may have lost what it published: after a restore from a backup, or when a peer shows a head that the
// cluster signed and does not hold. Until it is settled the cluster signs nothing: it would contradict itself.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/registry"
)

// Witnesses are the clusters of other provinces: what this one published, they hold.
type Witnesses interface {
	// QueryHeads asks peers of other provinces what heads they hold, and returns what those said that answered before ctx
	// ended: at once from peers that are connected, and, unless connected is true, from a peer of each other province.
	// Heads of which this cluster lacks something are fetched and handed to AdoptUpdate meanwhile and afterwards.
	QueryHeads(ctx context.Context, connected bool) []Testimony
}

// A Testimony is what one peer of another province answered.
type Testimony struct {
	Province trust.Province // that the peer is of
	Heads    [][]byte       // those that it holds and this cluster lacks, of any province; nothing is verified
}

const (
	// greetWithin is how long a new leader waits for what the connected peers hold before it takes up its work.
	checkTimeout = time.Second
	// testifyWithin is how long an unsettled cluster waits for one round of answers, and settlePause the time between two.
	queryTimeout  = 5 * time.Second
	roundInterval = time.Second
	// witnesses is how many other provinces must have answered before an unsettled cluster goes on: all where there
	// are fewer.
	minWitnesses = 2
)

// Config is what a Settler needs of its node.
type Config struct {
	Source    *reading.Source
	Witnesses Witnesses // nil: nobody is asked
	Now       func() trust.Time
	Timeout   time.Duration // for one command
	Logger    *slog.Logger
	// Propose proposes a command that only a leader may.
	Propose func(ctx context.Context, command any) (state.Reply, error)
}

// A Settler works on the leader. It may be used by many goroutines.
type Recoverer struct{ cfg Config }

// New returns a settler.
func New(cfg Config) *Recoverer { return &Recoverer{cfg} }

// Greet is what every new leader does first: the heads that connected peers hold tell whether the state lacks any.
func (s *Recoverer) CheckPeers(ctx context.Context) {
	if s.cfg.Witnesses == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, t := range s.cfg.Witnesses.QueryHeads(ctx, true) {
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil {
				continue // of some province; the federation books who sent it
			}
			if err := s.NoticeLost(context.WithoutCancel(ctx), h); err != nil {
				s.cfg.Logger.Warn("looking at what a peer holds of this province", "peer_of", t.Province, "error", err)
			}
		}
	}
}

// NoticeLost makes the cluster unsettled when h is a head that it signed and does not hold. Any other head is none of
// its business.
func (s *Recoverer) NoticeLost(ctx context.Context, h *head.Document) error {
	d := s.cfg.Source.Reading()
	defer d.Close()
	if d.View.Recovering != nil || d.View.National == nil || !s.lost(d.View, h) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	_, err := s.cfg.Propose(ctx, &state.StartRecovery{Now: s.cfg.Now(), Basis: state.BasisOf(d.View), Head: h.Raw})
	if err != nil {
		return fmt.Errorf("a peer holds head %d of %s, which this cluster does not hold: %w", h.Sequence, h.Province, err)
	}
	s.cfg.Logger.Error("this cluster is unsettled: a peer holds a head that it signed and does not hold", "province", h.Province,
		"session", h.Session, "sequence", h.Sequence)
	return nil
}

// lost reports whether h is a validly signed head of an own or hosted province that follows or contradicts the one held.
func (s *Recoverer) lost(v *registry.View, h *head.Document) bool {
	entry, p, err := v.Member(h.Province)
	if err != nil || !p.Local || h.Session != entry.Session || h.CheckSigned(entry) != nil {
		return false
	}
	if p.Head == nil {
		return true
	}
	if p.Head.Digest == h.Digest {
		return false
	}
	if _, conflict := head.Contradicts(p.Head, h); conflict {
		return true
	}
	return h.CheckFollows(p.Head, entry, s.cfg.Now(), v.National.Policy) == nil
}

// Step does one round of settling, on the leader, and returns how long to wait for the next.
func (s *Recoverer) Step(ctx context.Context, d *reading.Reading) time.Duration {
	u := *d.View.Recovering
	if d.View.National == nil {
		return roundInterval // an operator has to publish it
	}
	var heard []Testimony
	if s.cfg.Witnesses != nil {
		asking, cancel := context.WithTimeout(ctx, queryTimeout)
		heard = s.cfg.Witnesses.QueryHeads(asking, false)
		cancel()
	}
	found := s.Evaluate(d.View, heard)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	var err error
	switch {
	case u.Stuck:
	case found.Trouble == "" && (found.Enough || u.NoOtherProvince) && !hasUnpublishedLeaves(d.View):
		if _, err = s.cfg.Propose(ctx, &state.FinishRecovery{Now: s.cfg.Now(), Basis: state.BasisOf(d.View), Floors: found.Floors}); err == nil {
			s.cfg.Logger.Info("this cluster is settled again", "answers", len(heard), "floors", len(found.Floors))
		}
	case found.Trouble != u.Trouble || found.Stuck || hasUnpublishedLeaves(d.View):
		_, err = s.cfg.Propose(ctx, &state.StartRecovery{Now: s.cfg.Now(), Basis: state.BasisOf(d.View), Trouble: found.Trouble, Stuck: found.Stuck})
		s.cfg.Logger.Warn("this cluster is unsettled", "why", u.Why, "waits_for", found.Trouble, "stuck", found.Stuck)
	}
	if err != nil {
		s.cfg.Logger.Warn("settling did not get on", "error", err)
	}
	return roundInterval
}

// untidy reports whether leaves beyond the last own head, or the start of the session, are still to be set aside.
func hasUnpublishedLeaves(v *registry.View) bool {
	p := v.Provinces[v.Own]
	switch {
	case p == nil || p.Entry == nil:
		return false
	case p.Head != nil && p.Head.Session == p.Entry.Session:
		return p.Log.Size > p.Head.Log.Size
	}
	s := p.Entry.LogState
	return s != nil && s.Generation == p.Log.Generation && s.Size < p.Log.Size
}

// Findings are what the answers of a round amount to.
type Findings struct {
	Enough  bool     // provinces have answered
	Floors  [][]byte // the highest head of each province that anybody showed
	Trouble string   // empty: nothing stands in the way
	Stuck   bool
}

// Weigh goes through what peers answered. Only what is signed counts: nobody can hold the cluster up by a claim.
func (s *Recoverer) Evaluate(v *registry.View, heard []Testimony) (f Findings) {
	if number := LaterNational(v, heard); number > 0 {
		f.Trouble = fmt.Sprintf("heads name national list %d, held is %d: it is being fetched, as it may have begun a new session; where no peer has it, an operator has to publish it",
			number, v.National.Sequence)
		return f
	}
	answered := map[trust.Province]bool{}
	highest := map[trust.Province]*head.Document{}
	for _, t := range heard {
		answered[t.Province] = true
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil {
				continue
			}
			if why, conflict := s.conflicting(v, h, highest[h.Province]); conflict {
				f.Trouble, f.Stuck = "two own heads conflict, so only a new session of the national list helps: "+why, true
				return f
			}
			err = s.follows(v, h)
			if refusal, _ := trust.AsRefusal(err); refusal != nil && refusal.Code == trust.FromFuture && v.Provinces[h.Province].Local {
				f.Trouble = "an own head cannot be taken back before this node's clock is right: " + refusal.Detail
				return f
			}
			if err == nil && (highest[h.Province] == nil || highest[h.Province].Sequence < h.Sequence) {
				highest[h.Province] = h
			}
		}
	}
	for _, code := range v.Codes() {
		h := highest[code]
		if h == nil {
			continue
		}
		f.Floors = append(f.Floors, h.Raw)
		if p := v.Provinces[code]; p.Local && f.Trouble == "" {
			f.Trouble = fmt.Sprintf("head %d of %s and its %d leaves are being taken back; where no peer has them, nor a file that another site exported, only a new session of the national list helps",
				h.Sequence, code, h.Log.Size)
		}
	}
	others := v.OtherProvinces()
	want := min(minWitnesses, others)
	f.Enough = want > 0 && len(answered) >= want
	if f.Trouble == "" && !f.Enough && !v.Recovering.NoOtherProvince {
		f.Trouble = fmt.Sprintf("%d of %d other provinces have said what they hold, want %d", len(answered), others, want)
		if want == 0 {
			f.Trouble = "the national list names no other admitted province; restore with --no-other-province to state that there is none"
		}
	}
	return f
}

// LaterNational returns the number of a national list that is not held and that a head of this cluster names, or heads of so
// many provinces that it must exist; 0: there is none. Under an older list the cluster would not know its own last heads.
func LaterNational(v *registry.View, heard []Testimony) uint64 {
	var signed []*head.Document
	for _, t := range heard {
		for _, raw := range t.Heads {
			h, err := head.Read(raw)
			if err != nil || h.NationalList.Sequence <= v.National.Sequence {
				continue
			}
			entry, p, err := v.Member(h.Province)
			if err != nil || h.CheckSigned(entry) != nil {
				continue
			}
			if p.Local {
				return h.NationalList.Sequence
			}
			signed = append(signed, h)
		}
	}
	return v.NewerList(signed)
}

// follows returns nil for a head that is signed, of the session, and follows what is held.
func (s *Recoverer) follows(v *registry.View, h *head.Document) error {
	entry, p, err := v.Member(h.Province)
	if err != nil {
		return err
	}
	if err := h.CheckSigned(entry); err != nil {
		return err
	}
	if p.Head != nil && p.Head.Digest == h.Digest {
		return errHeld
	}
	return h.CheckFollows(p.Head, entry, s.cfg.Now(), v.National.Policy)
}

var errHeld = errors.New("the head is held")

// conflicting reports whether an own head contradicts the one held or another that somebody showed.
func (s *Recoverer) conflicting(v *registry.View, h, other *head.Document) (string, bool) {
	entry, p, err := v.Member(h.Province)
	if err != nil || !p.Local || h.Session != entry.Session || h.CheckSigned(entry) != nil {
		return "", false
	}
	for _, known := range []*head.Document{p.Head, other} {
		if known == nil {
			continue
		}
		if why, yes := head.Contradicts(known, h); yes {
			return why, true
		}
	}
	return "", false
}
