package httpapi

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/hutong-project/hutong/node/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/registry"
)

// A NodeState is what one node believes and how current that is: the answer of GET /v1/node.
type NodeState struct {
	Node       string         `json:"node"`
	Province   trust.Province `json:"province"`
	Leader     string         `json:"leader,omitzero"`     // node id; absent: none known
	Leading    bool           `json:"leading"`             // this node is it
	Applied    uint64         `json:"applied"`             // index of the last applied command
	Connected  int            `json:"connected"`           // peers that answer
	Recovering string         `json:"recovering,omitzero"` // why the cluster may lack what it published; it takes no events then
	Split      string         `json:"split,omitzero"`      // how its nodes disagree without a majority; it takes no writes and judges nothing then
	Excluded   string         `json:"excluded,omitzero"`   // which nodes of the cluster say that this one must not take part, and why
	// Missing are the other nodes of the cluster that are down or far behind.
	Missing []MissingNode `json:"missing,omitzero"`
	// Installing is the snapshot that is on its way into this node; absent: none.
	Installing *InstallingState `json:"installing,omitzero"`
	// CertificateExpires is when this node's certificate in the cluster ends; absent: it has none.
	CertificateExpires trust.Time      `json:"certificateExpires,omitzero"`
	National           *NationalState  `json:"nationalList,omitzero"`
	Provinces          []ProvinceState `json:"provinces"`
	// RunsOut is all that this node rests on and that ends by itself.
	Deadlines []DeadlineState `json:"deadlines,omitzero"`
}

// A DeadlineState tells until when something is good.
type DeadlineState struct {
	What     string         `json:"what"` // national-list, trust-list, head, anchor, cluster-certificate, cluster-ca or status-list
	Province trust.Province `json:"province,omitzero"`
	Until    trust.Time     `json:"until"`
	Due      bool           `json:"due"` // less than a third of its life is left, or none
	Detail   string         `json:"detail"`
}

// deadlines returns what runs out, in the order of its kinds.
func (s *Server) deadlines(v *registry.View) []DeadlineState {
	now := s.now()
	all := expiry.Of(v, now)
	if c := s.cfg.Certificate; c != nil {
		all = append(all, c.Deadlines()...)
	}
	if l := s.cfg.StatusLists; l != nil {
		all = append(all, l.Deadlines()...)
	}
	states := make([]DeadlineState, 0, len(all))
	for _, d := range all {
		states = append(states, DeadlineState{What: string(d.Kind), Province: d.Province, Until: d.Until, Due: d.Due(now), Detail: d.Text(now)})
	}
	return states
}

// An InstallingState tells how far a snapshot has come that a node takes in which was too far behind for the Raft log.
type InstallingState struct {
	Phase    string     `json:"phase"` // receiving, verifying or installing
	Received uint64     `json:"receivedBytes"`
	Expected uint64     `json:"expectedBytes"` // 0: not known yet
	Entry    uint64     `json:"entry"`         // that the node stands at afterwards
	Since    trust.Time `json:"since"`
}

// installing returns the snapshot that is on its way; nil: none.
func (s *Server) installing() *InstallingState {
	if s.cfg.Health == nil {
		return nil
	}
	i := s.cfg.Health.Health().Installing
	if i == nil {
		return nil
	}
	return &InstallingState{Phase: i.Phase, Received: i.Received, Expected: i.Expected, Entry: i.Entry, Since: trust.TimeOf(i.Since)}
}

// A NationalState tells which national list is in force.
type NationalState struct {
	Sequence uint64 `json:"sequence"`
	// FormatVersion is that whose rules the list puts in force.
	FormatVersion int          `json:"formatVersion"`
	Digest        trust.Digest `json:"digest"`
	NextUpdate    trust.Time   `json:"nextUpdate"`
	Freshness     string       `json:"freshness"`
}

// A ProvinceState is what is held of one province.
type ProvinceState struct {
	Province   trust.Province  `json:"province"`
	NameZH     string          `json:"nameZh"`
	NameEN     string          `json:"nameEn"`
	Status     string          `json:"status"` // in the national list
	Local      bool            `json:"local"`  // this cluster signs its heads
	Freshness  string          `json:"freshness"`
	Oldest     string          `json:"oldest,omitzero"` // what makes it no longer fresh
	Session    uint64          `json:"session"`
	Sequence   uint64          `json:"sequence"` // of the head; 0: none
	Issued     trust.Time      `json:"issued,omitzero"`
	AgeSeconds int64           `json:"ageSeconds"`
	List       uint64          `json:"trustList"` // its number; 0: none
	ListDigest trust.Digest    `json:"trustListDigest,omitzero"`
	Anchors    int             `json:"anchors"`
	Refused    []RefusedAnchor `json:"refusedAnchors"`
	Log        LogState        `json:"log"`
	Evidence   string          `json:"equivocation,omitzero"` // why the province is disputed
	Diverged   bool            `json:"diverged,omitzero"`     // the own log is not the one that the national list names
	Shrunk     string          `json:"shrunk,omitzero"`       // what the trust list forgot of an earlier one
	LogShrunk  string          `json:"logShrunk,omitzero"`    // that a compaction dropped much of the log
	Source     string          `json:"source,omitzero"`
	LastError  string          `json:"lastError,omitzero"`
	CatchUp    *CatchUp        `json:"catchUp,omitzero"` // while this node fetches the log
}

// A LogState tells how far a status log reaches.
type LogState struct {
	Generation  uint64       `json:"generation"`
	Size        uint64       `json:"size"`
	Root        trust.Digest `json:"root"`
	Next        uint64       `json:"nextPosition"`         // the lowest that the next leaf may have
	NotCounting int          `json:"notCounting"`          // leaves that stand in the log and do not count
	HistoryFrom trust.Time   `json:"historyFrom,omitzero"` // what was dropped in a compaction lies before it; none: all of the past is held
}

// A MissingNode is a node of the own cluster that does not do its part.
type MissingNode struct {
	ID    string     `json:"id"`
	Since trust.Time `json:"since,omitzero"` // absent: not known, as the cluster has no leader
}

// String says it for people.
func (m MissingNode) String() string {
	text := "node " + m.ID + " of this cluster is down or far behind"
	if !m.Since.IsZero() {
		text += " since " + m.Since.String()
	}
	return text
}

func (s *Server) missing(ctx context.Context) []MissingNode {
	if s.cfg.Health == nil {
		return nil
	}
	var all []MissingNode
	for _, h := range s.cfg.Health.Missing(ctx) {
		m := MissingNode{ID: h.ID}
		if !h.Since.IsZero() {
			m.Since = trust.TimeOf(h.Since)
		}
		all = append(all, m)
	}
	return all
}

// A RefusedAnchor does not count, and this is why.
type RefusedAnchor struct {
	ID     string `json:"id"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

func (s *Server) node(w http.ResponseWriter, r *http.Request) {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	v := reading.View
	leader, _, leading := s.cfg.Reader.Leader()
	state := NodeState{
		Node: s.cfg.Node, Province: s.cfg.Province, Leader: leader, Leading: leading, Applied: v.Applied, Recovering: unsettled(v), Split: v.Split,
		Installing: s.installing(), Provinces: s.provinceStates(v), Deadlines: s.deadlines(v),
	}
	if s.cfg.Health != nil {
		state.Excluded, state.Missing = s.cfg.Health.Health().Against, s.missing(r.Context())
	}
	if s.cfg.Peers != nil {
		state.Connected = s.cfg.Peers.Connected()
	}
	if c := s.cfg.Certificate; c != nil {
		state.CertificateExpires = trust.TimeOf(c.Expires())
	}
	if n := v.National; n != nil {
		state.National = &NationalState{
			FormatVersion: v.National.Policy.FormatVersion,
			Sequence:      n.List.Sequence, Digest: n.Digest, NextUpdate: n.List.NextUpdate,
			Freshness: v.NationalAge(s.now()).Freshness.String(),
		}
	}
	writeJSON(w, s.cfg.Logger, "GET /v1/node", state)
}

func (s *Server) provinceStates(v *registry.View) []ProvinceState {
	sync := map[trust.Province]ProvinceSync{}
	if s.cfg.Peers != nil {
		for _, p := range s.cfg.Peers.Provinces() {
			sync[p.Province] = p
		}
	}
	now := s.now()
	states := []ProvinceState{}
	for _, code := range v.Codes() {
		p := v.Provinces[code]
		if p.Entry == nil {
			continue
		}
		state := provinceState(p, v.Age(code, now), now)
		state.LogShrunk = s.logShrunk(p)
		state.Source, state.LastError, state.CatchUp = sync[code].Source, sync[code].LastError, sync[code].CatchUp
		states = append(states, state)
	}
	return states
}

func logState(p *registry.Province) LogState {
	return LogState{
		Generation: p.Log.Generation, Size: p.Log.Size, Root: p.Log.Root, Next: p.Log.End,
		NotCounting: len(p.NotCounting), HistoryFrom: p.Log.HistoryFrom,
	}
}

func provinceState(p *registry.Province, age registry.Age, now trust.Time) ProvinceState {
	state := ProvinceState{
		Province: p.Code, NameZH: p.Entry.NameZH, NameEN: p.Entry.NameEN, Status: string(p.Entry.Status),
		Local: p.Local, Freshness: age.Freshness.String(), Session: p.Entry.Session,
		Log: logState(p),
	}
	if age.Freshness != registry.Fresh {
		state.Oldest = age.Part.String()
	}
	if h := p.Head; h != nil {
		state.Sequence, state.Issued = h.Head.Sequence, h.Head.Issued
		state.AgeSeconds = max(0, int64(now-h.Head.Issued))
	}
	if l := p.List; l != nil {
		state.List, state.ListDigest, state.Anchors = l.Number, l.Digest, int(l.Counting)
		state.Refused = refusedOf(l)
	}
	state.Diverged, state.Shrunk = p.Diverged, p.Shrunk
	if p.Equivocation != nil {
		state.Evidence = p.Equivocation.Why
	}
	return state
}

// refusedOf looks at the anchors only where some are refused: reading them takes time.
func refusedOf(l *list.Held) (refused []RefusedAnchor) {
	if l.Refused == 0 {
		return nil
	}
	for _, a := range l.Evaluated().Refused {
		refused = append(refused, RefusedAnchor{ID: a.ID, Code: string(a.Code), Detail: a.Detail})
	}
	return refused
}

// A HeadState is one province's head, as carried, with its age here.
type HeadState struct {
	Province   trust.Province  `json:"province"`
	AgeSeconds int64           `json:"ageSeconds"`
	Freshness  string          `json:"freshness"`
	Envelope   json.RawMessage `json:"envelope"`
}

func (s *Server) heads(w http.ResponseWriter, r *http.Request) {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	now := s.now()
	heads := []HeadState{}
	view := reading.Published()
	for _, code := range view.Codes() {
		p := view.Provinces[code]
		if p.Head == nil {
			continue
		}
		heads = append(heads, HeadState{
			Province: code, AgeSeconds: max(0, int64(now-p.Head.Head.Issued)),
			Freshness: view.Age(code, now).Freshness.String(), Envelope: p.Head.Raw,
		})
	}
	writeJSON(w, s.cfg.Logger, "GET /v1/heads", heads)
}
