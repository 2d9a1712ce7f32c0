// Package draft has the rules for collecting signatures on a national list that is not in force yet.
//
// A national list needs a threshold of signers, who sign at different times and places. Two drafts
// with the same number are rivals: if both reached the threshold, the chain of lists would fork.
// The package merges the signatures of a draft, orders rivals, and says when a signer may abandon
// one because it can no longer be completed.
//
// Nodes and signers use the same functions, and neither trusts its input. The package stores
// nothing and does not verify the keys' proofs of possession. docs/formats/national-drafts.md
// specifies the rules.
package draft

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Format is the envelope of a draft, which is that of a national list.
var Format = dsse.Format{Name: "national list", PayloadType: national.PayloadType, MaxBytes: national.MaxBytes}

// A Draft is a national list that would follow Before if it had enough signatures. It must not be
// modified.
type Draft struct {
	*national.Document                    // its envelope has only valid signatures, one for each key in Signed
	Before             *national.Document // the list in force, or another draft
	Signed, Unsigned   []trust.KeyID      // the keys of both lists, those of Before first
}

// Collect returns the drafts that follow inForce, and then those that follow one of these. Of one
// number, emergencies come first, and then later drafts. It merges envelopes with the same payload.
// It omits whatever is malformed, breaks the rules of succession, or has no signature by a key of
// its predecessor.
func Collect(inForce *national.Document, envelopes [][]byte) []*Draft {
	copies := map[trust.Digest][]*dsse.Envelope{}
	for _, raw := range envelopes {
		if e, err := Format.Parse(raw); err == nil {
			copies[e.Digest()] = append(copies[e.Digest()], e)
		}
	}

	following := map[trust.Digest][]*national.Document{}
	for _, same := range copies {
		if d, err := read(same[0]); err == nil {
			following[d.Previous] = append(following[d.Previous], d)
		}
	}

	after := func(before *national.Document) (drafts []*Draft) {
		for _, d := range following[before.Digest] {
			if merged := merge(before, d, copies[d.Digest]); merged != nil {
				drafts = append(drafts, merged)
			}
		}

		return drafts
	}

	drafts := after(inForce)
	for _, d := range slices.Clone(drafts) {
		drafts = append(drafts, after(d.Document)...)
	}

	rank := func(d *Draft) int {
		if d.Emergency() {
			return 0
		}

		return 1
	}

	slices.SortFunc(drafts, func(a, b *Draft) int {
		return cmp.Or(
			cmp.Compare(a.Sequence, b.Sequence),
			cmp.Compare(rank(a), rank(b)),
			Compare(b.Document, a.Document),
		)
	})

	return drafts
}

func read(e *dsse.Envelope) (*national.Document, error) {
	raw, err := e.Marshal()
	if err != nil {
		return nil, err
	}

	return national.ReadTrusted(raw)
}

// merge returns d with the valid signatures of its copies, or nil if it is no draft after before.
func merge(before, d *national.Document, copies []*dsse.Envelope) *Draft {
	if d.CheckContinues(before) != nil {
		return nil
	}

	merged := &Draft{Before: before}
	e := dsse.New(national.PayloadType, copies[0].Payload)
	message := dsse.PAE(e.PayloadType, e.Payload)
	for _, k := range slices.Concat(before.Keys, d.Keys) {
		id := k.Key.ID()
		if slices.Contains(merged.Signed, id) || slices.Contains(merged.Unsigned, id) {
			continue
		}

		at := slices.IndexFunc(copies, func(c *dsse.Envelope) bool {
			s, found := SignatureOf(c, id)
			return found && k.Key.Verify(message, s.Sig)
		})
		if at < 0 {
			merged.Unsigned = append(merged.Unsigned, id)
			continue
		}

		s, _ := SignatureOf(copies[at], id)
		merged.Signed = append(merged.Signed, id)
		e.Signatures = append(e.Signatures, s)
	}

	var err error
	if merged.Document, err = read(e); err != nil || among(before.Keys, merged.Signed) == 0 {
		return nil
	}

	return merged
}

// SignatureOf returns the first signature that names a key. It is not verified. Ignoring the others
// bounds the work.
func SignatureOf(e *dsse.Envelope, id trust.KeyID) (s dsse.Signature, found bool) {
	at := slices.IndexFunc(e.Signatures, func(s dsse.Signature) bool { return s.KeyID == id.String() })
	if at < 0 {
		return s, false
	}

	return e.Signatures[at], true
}

// among counts the keys that have one of the ids.
func among(keys []national.Key, ids []trust.KeyID) (n int) {
	for _, k := range keys {
		if slices.Contains(ids, k.Key.ID()) {
			n++
		}
	}

	return n
}

// Missing returns the least number of further signatures that complete d.
func (d *Draft) Missing() int {
	old := max(d.Before.Threshold-among(d.Before.Keys, d.Signed), 0)
	own := max(d.Threshold-among(d.Keys, d.Signed), 0)
	inBoth := among(d.Before.Keys, d.Unsigned) + among(d.Keys, d.Unsigned) - len(d.Unsigned)
	return old + own - min(old, own, inBoth)
}

// undated returns d with the number and dates of its predecessor.
func (d *Draft) undated() *national.List {
	l := d.List
	l.Sequence = d.Before.Sequence
	l.Previous = d.Before.Previous
	l.Issued = d.Before.Issued
	l.NextUpdate = d.Before.NextUpdate
	return &l
}

// Changes describes what d changes besides its number and dates.
func (d *Draft) Changes() []phrase.Text { return national.Diff(&d.Before.List, d.undated()) }

// Emergency reports whether Stops returns any member.
func (d *Draft) Emergency() bool { return d.Stops() != nil }

// Stops returns the members that d suspends or marks as compromised, if it changes nothing else but
// its dates.
func (d *Draft) Stops() (members []trust.Province) {
	rest := d.undated()
	rest.Provinces = slices.Clone(rest.Provinces)
	for i := range rest.Provinces {
		p := &rest.Provinces[i]
		was, listed := d.Before.Province(p.Code)
		if !listed {
			return nil
		}

		changed := !reflect.DeepEqual(p.Compromised, was.Compromised)
		p.Compromised = was.Compromised
		if changed && p.RetiredHeadKeys == nil { // a compromise drops them
			p.RetiredHeadKeys = was.RetiredHeadKeys
		}

		if was.Status == national.Admitted && p.Status == national.Suspended && len(p.History) == len(was.History)+1 {
			p.Status = was.Status
			p.Since = was.Since
			p.Reason = was.Reason
			p.History = was.History
			changed = true
		}

		if changed {
			members = append(members, p.Code)
		}
	}

	if len(national.Diff(&d.Before.List, rest)) > 0 {
		return nil
	}

	return members
}
