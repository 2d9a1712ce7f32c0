package counts

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A summary is what the matrix needs of one report. It is read-only.
type summary struct {
	digest trust.Digest // of the bulletin
	signer trust.KeyID

	nodes                         int
	partial, records, few, absurd bool

	verdicts, sent map[string]api.Tally // by home
	received       map[pair]api.Tally
}

type pair struct{ verifier, home trust.Province }

func summarize(r *report) *summary {
	s := &summary{
		nodes: r.Nodes, partial: r.Partial, records: r.Records, few: r.Few,
		verdicts: map[string]api.Tally{}, sent: map[string]api.Tally{}, received: map[pair]api.Tally{},
	}
	for _, row := range r.Rows {
		switch k := row.Key; k.Kind {
		case kindVerdict:
			s.verdicts[k.Home] = sum(s.verdicts[k.Home], row.tally())
		case kindSent:
			s.sent[k.Home] = sum(s.sent[k.Home], row.tally())
		case kindReceived:
			p := pair{k.Verifier, trust.Province(k.Home)}
			s.received[p] = sum(s.received[p], row.tally())
		}
	}
	return s
}

func (r row) tally() api.Tally {
	t := api.Tally{Checks: r.Count}
	switch r.Key.Result {
	case verdict.Valid:
		t.Valid = r.Count
	case merged:
		t.Merged = r.Count
	case verdict.Invalid:
		t.Failed, t.Invalid = r.Count, r.Count
	default:
		t.Failed = r.Count
	}
	return t
}

func sum(a, b api.Tally) api.Tally {
	return api.Tally{Checks: a.Checks + b.Checks, Valid: a.Valid + b.Valid, Failed: a.Failed + b.Failed, Invalid: a.Invalid + b.Invalid, Merged: a.Merged + b.Merged}
}

// load returns the stored report with this name, or nil if there is none that a head key of entry signed.
func (d *Desk) load(entry *national.Province, name string) (*report, trust.KeyID) {
	raw, err := d.shelf.Get(name)
	if err != nil || raw == nil {
		return nil, trust.KeyID{}
	}
	r, signer, _ := open(entry, name, raw) // it then shows as missing, and the shelf accepts another
	return r, signer
}

// read returns the reports that count in view, by name. It parses a valid report once, and holds no lock meanwhile.
func (d *Desk) read(view *registry.View, now trust.Time) map[string]*summary {
	d.mu.Lock()
	known := d.summaries
	d.mu.Unlock()
	found := make(map[string]*summary, len(known))
	for name, digest := range d.shelf.Digests() {
		entry := owner(view, name, now)
		if entry == nil {
			continue
		}
		if s := known[name]; s != nil && s.digest == digest && hasHeadKey(entry, s.signer) {
			found[name] = s
		} else if r, signer := d.load(entry, name); r != nil {
			s = summarize(r)
			s.digest, s.signer, s.absurd = digest, signer, r.absurd()
			found[name] = s
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.summaries = found
	return found
}
