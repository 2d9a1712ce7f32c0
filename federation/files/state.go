package files

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A state describes a registry as a base does. It is immutable, and shares what has not changed
// with the state before.
type state struct {
	national  *chain
	provinces []*entry // by ascending code

	// what the entries were made from; the next call of describe takes it away
	described map[trust.Province]*registry.Province
}

// A chain describes the national lists.
type chain struct {
	delta.NationalChain
	rivals []registry.Fork // for each of National.Rivals
	forks  int             // of the view
}

// An entry describes one province.
type entry struct {
	delta.Province
	head          *head.Document
	proof         []byte
	truncated     [][]byte
	truncatedFrom any // Store.TruncatedVersion
}

// errStale is returned when the registry has changed during a look at it. A new look follows that
// change.
var errStale = errors.New("the registry has changed")

// describe returns the state of a registry. A province without complete data keeps its entry of the
// state before.
func describe(s Store, before *state, now trust.Time) (*state, error) {
	v := s.View()
	if v.National == nil {
		return nil, errors.New("no national list has been accepted")
	}

	if err := v.CheckState(); err != nil {
		return nil, err
	}

	lists, err := describeChain(s, v, before.national)
	if err != nil {
		return nil, err
	}

	next := &state{national: lists, described: map[trust.Province]*registry.Province{}}
	for _, code := range v.ProvinceCodes() {
		p := v.Provinces[code]
		e := before.entry(code)
		last := before.described[code]
		if p != last && pinned(p) && v.CheckLogComplete(code, now) == nil {
			switch changed, err := describeProvince(s, p, last, e); {
			case err == nil:
				e = changed
				last = p
			case !errors.Is(err, errStale):
				return nil, fmt.Errorf("describing %s: %w", code, err)
			}
		}

		next.described[code] = last
		if e != nil {
			next.provinces = append(next.provinces, e)
		}
	}

	before.described = nil // old states must not keep trust lists in memory
	return next, nil
}

// pinned reports whether p has a head of its epoch.
func pinned(p *registry.Province) bool {
	return p.Head != nil && p.List != nil && p.Head.Epoch == p.Entry.Epoch
}

func (s *state) entry(code trust.Province) *entry {
	if i := slices.IndexFunc(s.provinces, func(e *entry) bool { return e.Code == code }); i >= 0 {
		return s.provinces[i]
	}

	return nil
}

// describeChain reads only the national lists that before lacks. before may be nil.
func describeChain(s Store, v *registry.View, before *chain) (*chain, error) {
	c := &chain{forks: len(v.Forks), rivals: v.Forks[max(0, len(v.Forks)-delta.MaxConflictingLists):]}
	if before != nil {
		if before.forks == c.forks && before.PayloadDigests[len(before.PayloadDigests)-1] == v.National.Digest {
			return before, nil
		}

		c.FirstSequence = before.FirstSequence
		c.Lists = slices.Clone(before.Lists)
		c.PayloadDigests = slices.Clone(before.PayloadDigests)
	}

	for c.FirstSequence+uint64(len(c.Lists)) <= v.National.Sequence {
		raw, doc, err := storedNational(s, c.FirstSequence+uint64(len(c.Lists)))
		if err != nil {
			return nil, err
		}

		c.Lists = append(c.Lists, sm3.Sum(raw))
		c.PayloadDigests = append(c.PayloadDigests, doc.Digest)
		old := max(0, len(c.Lists)-delta.MaxNationalLists)
		c.Lists = c.Lists[old:]
		c.PayloadDigests = c.PayloadDigests[old:]
		c.FirstSequence = doc.Sequence + 1 - uint64(len(c.Lists))
	}

	for _, fork := range c.rivals {
		raw, err := s.RivalEnvelope(fork.Rival)
		if err != nil {
			return nil, err
		}

		c.ConflictingLists = append(c.ConflictingLists, sm3.Sum(raw))
	}

	return c, nil
}

type nationalReader interface {
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
}

// storedNational returns the first stored national list whose sequence is at least from.
func storedNational(r nationalReader, from uint64) ([]byte, *national.Document, error) {
	lists, err := r.NationalChain(from, 1)
	if err != nil {
		return nil, nil, err
	}

	if len(lists) == 0 {
		return nil, nil, fmt.Errorf("national list %d is not stored", from)
	}

	doc, err := national.ReadTrusted(lists[0])
	return lists[0], doc, err
}

// describeProvince returns the entry of p. It reuses parts of before, the entry of last. Both may
// be nil.
func describeProvince(s Store, p, last *registry.Province, before *entry) (*entry, error) {
	e := new(entry)
	if before != nil {
		*e = *before
	}

	fresh := last == nil || before == nil
	e.Code = p.Code
	e.head = p.Head
	e.Head = p.Head.MarshalCompact()
	for _, step := range []struct {
		needed bool
		do     func(Store, *registry.Province) error
	}{
		{fresh || p.List != last.List || p.Head.TrustList != last.Head.TrustList, e.describeList},
		{fresh || p.Head.Log != last.Head.Log, e.describeLog},
		{fresh || p.Equivocation != last.Equivocation, e.describeProof},
		{true, e.describeTruncated},
	} {
		if !step.needed {
			continue
		}

		if err := step.do(s, p); err != nil {
			return nil, err
		}
	}

	if before != nil && e.head.Digest == before.head.Digest && slices.Equal(e.Documents(), before.Documents()) {
		return before, nil
	}

	return e, nil
}

func (e *entry) describeList(s Store, p *registry.Province) error {
	raw, err := s.ListEnvelope(p.Code, p.Head.TrustList.Digest)
	if err == nil && raw == nil {
		return errStale
	}

	e.TrustList = sm3.Sum(raw)
	return err
}

func (e *entry) describeLog(s Store, p *registry.Province) error {
	e.Edge = nil
	for _, n := range delta.EdgeOf(p.Head.Log.Size) {
		root, err := s.SubtreeRoot(p.Code, n.Level, n.Index)
		if err != nil {
			return err
		}

		e.Edge = append(e.Edge, root)
	}

	if _, _, err := e.ParseHead(); err != nil {
		return errStale
	}

	return nil
}

func (e *entry) describeProof(_ Store, p *registry.Province) (err error) {
	e.EquivocationProof = nil
	e.proof = nil
	if p.Equivocation != nil {
		e.proof, err = (&evidence.File{
			Version: evidence.FormatVersion,
			Proofs:  []evidence.Proof{p.Equivocation.Proof()},
		}).Marshal()
		e.EquivocationProof = delta.Digests{sm3.Sum(e.proof)}
	}

	return err
}

func (e *entry) describeTruncated(s Store, p *registry.Province) error {
	version, err := s.TruncatedVersion(p.Code)
	if err != nil || version == e.truncatedFrom {
		return err
	}

	events, err := s.TruncatedEvents(p.Code, p.Head.Log.Size)
	if refusalCode(err) == trust.TooLarge {
		return errStale // a head without its truncated events could make a revoked credential valid
	} else if err != nil {
		return err
	}

	e.TruncatedDocuments = nil
	e.truncated = delta.MarshalTruncatedEvents(events)
	e.truncatedFrom = version
	for _, document := range e.truncated {
		e.TruncatedDocuments = append(e.TruncatedDocuments, sm3.Sum(document))
	}

	return nil
}

// news says how soon followers should learn of a change.
type news uint8

const (
	nothing news = iota
	headsOnly
	urgent
)

func (s *state) since(before *state) (n news) {
	if s.national != before.national {
		return urgent
	}

	for _, e := range s.provinces {
		switch old := before.entry(e.Code); {
		case old == e:
		case old == nil ||
			old.head.Log != e.head.Log ||
			old.head.Epoch != e.head.Epoch ||
			!slices.Equal(old.Documents(), e.Documents()):
			return urgent
		default:
			n = headsOnly
		}
	}

	return n
}

// changes returns the content of the delta from before to s.
func (s *state) changes(store Store, before *state) (lists *delta.NationalChain, provinces []delta.Province) {
	if s.national != before.national {
		lists = &s.national.NationalChain
	}

	room := delta.MaxInlineBytes
	for _, e := range s.provinces {
		old := before.entry(e.Code)
		p := e.Province
		log := e.head.Log
		if old == e {
			continue
		}

		if old != nil && old.head.Epoch == e.head.Epoch {
			p.FirstNewLeaf = min(old.head.Log.Size, log.Size)
		}

		if count := log.Size - p.FirstNewLeaf; count > 0 && count <= delta.MaxElements {
			// After an error the followers fetch subtrees.
			leaves, _ := store.Leaves(e.Code, p.FirstNewLeaf, log.Size, room)
			if size := delta.Leaves(leaves).TotalBytes(); uint64(len(leaves)) == count && size <= room {
				p.Leaves = leaves
				room = room - size
			}
		}

		provinces = append(provinces, p)
	}

	return lists, provinces
}
