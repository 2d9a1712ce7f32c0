// Package draft implements the rules for collecting signatures on a national list that is not in
// force yet.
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

// EnvelopeFormat is the envelope of a draft, which is that of a national list.
var EnvelopeFormat = dsse.Format{Name: "national list", PayloadType: national.PayloadType, MaxBytes: national.MaxBytes}

// A Draft is a national list that would follow Predecessor if it had enough signatures. It must not
// be modified.
type Draft struct {
	*national.Document                       // its envelope has only valid signatures, one for each key in SignedBy
	Predecessor           *national.Document // the list in force, or another draft
	SignedBy, NotSignedBy []trust.KeyID      // together, the keys of both lists, starting with those of Predecessor
}

// Collect returns the drafts that follow listInForce, and then the drafts that follow one of those.
// Among drafts with the same number, emergency drafts come first, and later drafts come before
// earlier ones. Collect merges envelopes with the same payload. It omits any envelope that is
// malformed, breaks the rules of succession, or is not signed by any key of its predecessor.
func Collect(listInForce *national.Document, envelopes [][]byte) []*Draft {
	copiesByDigest := map[trust.Digest][]*dsse.Envelope{}
	for _, raw := range envelopes {
		if e, err := EnvelopeFormat.Parse(raw); err == nil {
			copiesByDigest[e.Digest()] = append(copiesByDigest[e.Digest()], e)
		}
	}

	listsByPredecessor := map[trust.Digest][]*national.Document{}
	for _, copies := range copiesByDigest {
		if d, err := readList(copies[0]); err == nil {
			listsByPredecessor[d.Previous] = append(listsByPredecessor[d.Previous], d)
		}
	}

	draftsAfter := func(predecessor *national.Document) (drafts []*Draft) {
		for _, d := range listsByPredecessor[predecessor.Digest] {
			if merged := mergeSignatures(predecessor, d, copiesByDigest[d.Digest]); merged != nil {
				drafts = append(drafts, merged)
			}
		}

		return drafts
	}

	drafts := draftsAfter(listInForce)
	for _, d := range slices.Clone(drafts) {
		drafts = append(drafts, draftsAfter(d.Document)...)
	}

	emergencyRank := func(d *Draft) int {
		if d.IsEmergency() {
			return 0
		}

		return 1
	}

	slices.SortFunc(drafts, func(a, b *Draft) int {
		return cmp.Or(
			cmp.Compare(a.Sequence, b.Sequence),
			cmp.Compare(emergencyRank(a), emergencyRank(b)),
			Compare(b.Document, a.Document),
		)
	})

	return drafts
}

func readList(e *dsse.Envelope) (*national.Document, error) {
	raw, err := e.Marshal()
	if err != nil {
		return nil, err
	}

	return national.ReadTrusted(raw)
}

// mergeSignatures returns draftList as a draft with the valid signatures from all its copies, or
// nil if draftList is not a valid draft to follow predecessor.
func mergeSignatures(predecessor, draftList *national.Document, copies []*dsse.Envelope) *Draft {
	if draftList.CheckFollowsTrusted(predecessor) != nil {
		return nil
	}

	draft := &Draft{Predecessor: predecessor}
	envelope := dsse.New(national.PayloadType, copies[0].Payload)
	message := dsse.PAE(envelope.PayloadType, envelope.Payload)
	for _, k := range slices.Concat(predecessor.Keys, draftList.Keys) {
		id := k.Key.ID()
		if slices.Contains(draft.SignedBy, id) || slices.Contains(draft.NotSignedBy, id) {
			continue
		}

		copyIndex := slices.IndexFunc(copies, func(c *dsse.Envelope) bool {
			s, found := SignatureOf(c, id)
			return found && k.Key.Verify(message, s.Sig)
		})
		if copyIndex < 0 {
			draft.NotSignedBy = append(draft.NotSignedBy, id)
			continue
		}

		s, _ := SignatureOf(copies[copyIndex], id)
		draft.SignedBy = append(draft.SignedBy, id)
		envelope.Signatures = append(envelope.Signatures, s)
	}

	var err error
	if draft.Document, err = readList(envelope); err != nil || countKeysIn(predecessor.Keys, draft.SignedBy) == 0 {
		return nil
	}

	return draft
}

// SignatureOf returns the first signature in e that names the given key, without verifying it.
// Ignoring any later signatures bounds the work.
func SignatureOf(e *dsse.Envelope, id trust.KeyID) (s dsse.Signature, found bool) {
	i := slices.IndexFunc(e.Signatures, func(s dsse.Signature) bool { return s.KeyID == id.String() })
	if i < 0 {
		return s, false
	}

	return e.Signatures[i], true
}

// countKeysIn counts the keys that have one of the ids.
func countKeysIn(keys []national.Key, ids []trust.KeyID) (n int) {
	for _, k := range keys {
		if slices.Contains(ids, k.Key.ID()) {
			n++
		}
	}

	return n
}

// SignaturesNeeded returns the minimum number of additional signatures needed to complete d.
func (d *Draft) SignaturesNeeded() int {
	oldKeysNeeded := max(d.Predecessor.Threshold-countKeysIn(d.Predecessor.Keys, d.SignedBy), 0)
	newKeysNeeded := max(d.Threshold-countKeysIn(d.Keys, d.SignedBy), 0)
	sharedKeyCount := countKeysIn(
		d.Predecessor.Keys,
		d.NotSignedBy,
	) + countKeysIn(
		d.Keys,
		d.NotSignedBy,
	) - len(
		d.NotSignedBy,
	)
	return oldKeysNeeded + newKeysNeeded - min(oldKeysNeeded, newKeysNeeded, sharedKeyCount)
}

// withPredecessorDates returns d with the number and dates of its predecessor.
func (d *Draft) withPredecessorDates() *national.List {
	l := d.List
	l.Sequence = d.Predecessor.Sequence
	l.Previous = d.Predecessor.Previous
	l.Issued = d.Predecessor.Issued
	l.NextUpdate = d.Predecessor.NextUpdate
	return &l
}

// Changes describes what d changes besides its number and dates.
func (d *Draft) Changes() []phrase.Text {
	return national.Diff(&d.Predecessor.List, d.withPredecessorDates())
}

// IsEmergency reports whether d only suspends provinces or marks them as compromised. See
// EmergencyProvinces.
func (d *Draft) IsEmergency() bool { return d.EmergencyProvinces() != nil }

// EmergencyProvinces returns the provinces that d suspends or marks as compromised. It returns nil
// if d changes anything else apart from its dates.
func (d *Draft) EmergencyProvinces() (provinces []trust.Province) {
	revertedList := d.withPredecessorDates()
	revertedList.Provinces = slices.Clone(revertedList.Provinces)
	for i := range revertedList.Provinces {
		entry := &revertedList.Provinces[i]
		prevEntry, isListed := d.Predecessor.Province(entry.Code)
		if !isListed {
			return nil
		}

		isAffected := !reflect.DeepEqual(entry.Compromised, prevEntry.Compromised)
		entry.Compromised = prevEntry.Compromised
		if isAffected && entry.RetiredHeadKeys == nil { // a compromise drops them
			entry.RetiredHeadKeys = prevEntry.RetiredHeadKeys
		}

		if prevEntry.Status == national.Admitted && entry.Status == national.Suspended &&
			len(entry.History) == len(prevEntry.History)+1 {
			entry.Status = prevEntry.Status
			entry.Since = prevEntry.Since
			entry.Reason = prevEntry.Reason
			entry.History = prevEntry.History
			isAffected = true
		}

		if isAffected {
			provinces = append(provinces, entry.Code)
		}
	}

	if len(national.Diff(&d.Predecessor.List, revertedList)) > 0 {
		return nil
	}

	return provinces
}
