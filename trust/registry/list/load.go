package list

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"weak"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A table is the decoded findings of a list, with a slot for each anchor.
type table struct {
	outcomes
	index
	flags    []Flags
	anyFlags Flags
	slots    []atomic.Pointer[item] // nil: not in the cache
}

// An item is a parsed anchor. In a damaged list it is empty.
type item struct {
	entry    *Anchor
	anchored *Anchored      // set if it counts
	refused  *RefusedAnchor // set if it does not
	used     atomic.Bool    // since the cache last looked at it
}

// authorities are the CAs of a list. They are few, and stay in memory once an anchor has been used.
type authorities struct {
	chains [][]*certs.Certificate // see outcomes.Chains
	all    []*certs.Certificate   // see Indexed.CAs
	pool   *certs.Pool
}

// table returns the decoded findings. It returns nil if h is nil or damaged.
func (h *Indexed) table() *table {
	if h == nil {
		return nil
	}

	h.opening.Do(func() {
		var err error
		h.opened, err = h.open()
		h.note(err)
	})

	if h.damage.Load() != nil {
		return nil
	}

	return h.opened
}

func (f *Findings) open() (*table, error) {
	if err := trust.CheckVersion("findings", f.Version, FindingsVersion); err != nil {
		return nil, errors.New(err.Error()) // stored data, so not a refusal of anybody's input
	}

	t := new(table)
	tail, err := decoder.UnmarshalFirst(f.Outcomes, &t.outcomes)
	if err == nil {
		t.index, err = readIndex(tail, len(t.Of))
	}

	if err == nil {
		err = t.check()
	}

	if err != nil {
		return nil, fmt.Errorf("reading the findings: %w", err)
	}

	t.flags = make([]Flags, len(t.Of))
	t.slots = make([]atomic.Pointer[item], len(t.Of))
	for at := range t.flags {
		t.flags[at] = t.row(uint32(at)).flags
		t.anyFlags |= t.flags[at]
	}

	return t, nil
}

// payload reads the envelope and checks that it has the list of the findings.
func (h *Indexed) payload() (io.ReaderAt, error) {
	raw, err := h.source.Read()
	if err != nil {
		return nil, err
	}

	envelope, err := format.Parse(raw)
	if err != nil {
		return nil, err
	}

	if digest := envelope.Digest(); digest != h.Digest {
		return nil, fmt.Errorf("it has digest %s, want %s", digest.Short(), h.Digest.Short())
	}

	if h.source.Keep != nil {
		return h.source.Keep(envelope.Payload), nil
	}

	return bytes.NewReader(envelope.Payload), nil
}

// entry parses the JSON of one anchor.
func (h *Indexed) entry(t *table, at uint32) (*Anchor, error) {
	payload, err := h.text()
	if err != nil {
		return nil, err
	}

	r := t.row(at)
	text := make([]byte, r.End-r.Start)
	a := new(Anchor)
	if n, err := payload.ReadAt(text, int64(r.Start)); n < len(text) {
		return nil, fmt.Errorf("reading anchor %d: %w", at, err)
	}

	if err := strictjson.Unmarshal(text, a); err != nil {
		return nil, fmt.Errorf("reading anchor %d: %w", at, err)
	}

	return a, nil
}

// authorities returns the CAs. A damaged list has none.
func (h *Indexed) authorities() *authorities {
	if t := h.table(); t != nil {
		h.chaining.Do(func() {
			cas, err := t.authorities(h.roots, func(at uint32) (*certs.Certificate, error) {
				a, err := h.entry(t, at)
				if err != nil {
					return nil, err
				}

				return certs.Parse(a.Certificate)
			})

			h.note(err)
			h.cas.Store(cas)
		})
	}

	if h.table() == nil {
		return new(authorities)
	}

	return h.cas.Load()
}

// authorities resolves the numbers of certificates. parse returns the certificate of an anchor.
func (o *outcomes) authorities(
	roots []*certs.Certificate,
	parse func(at uint32) (*certs.Certificate, error),
) (_ *authorities, err error) {
	cas := new(authorities)
	known := map[uint32]*certs.Certificate{}
	resolve := func(numbers []uint32) (found []*certs.Certificate) {
		for _, n := range numbers {
			switch root := int64(n) - int64(len(o.Of)); {
			case known[n] != nil || err != nil:
			case root >= int64(len(roots)):
				err = fmt.Errorf("a path refers to certificate %d, which does not exist", n)
			case root >= 0:
				known[n] = roots[root]
				cas.all = append(cas.all, roots[root])
			default:
				known[n], err = parse(n)
				cas.all = append(cas.all, known[n])
			}

			found = append(found, known[n])
		}

		return found
	}

	for _, c := range o.Chains {
		cas.chains = append(cas.chains, resolve(c.Certificates))
	}

	resolve(o.RefusedCAs)
	if err != nil {
		return nil, err
	}

	cas.pool = poolOf(roots, cas.chains)
	return cas, nil
}

// item returns the anchor at a position, from the cache if possible. h.table must have returned a
// table before.
func (h *Indexed) item(at uint32) *item {
	slot := &h.opened.slots[at]
	if x := slot.Load(); x != nil {
		if !x.used.Load() {
			x.used.Store(true)
		}

		return x
	}

	x := h.parse(at)
	if x.entry != nil && slot.CompareAndSwap(nil, x) {
		r := h.opened.row(at)
		h.source.Cache.add(cached{weak.Make(h), at, parsedSize(r.End - r.Start)})
		h.loaded()
	}

	return x
}

// parse loads an anchor without the cache.
func (h *Indexed) parse(at uint32) *item {
	a, err := h.entry(h.opened, at)
	h.note(err)
	if err != nil {
		return new(item)
	}

	return h.restore(at, a)
}

// restore rebuilds the result of Evaluate for one anchor.
func (h *Indexed) restore(at uint32, a *Anchor) *item {
	t := h.opened
	cas := h.authorities()
	c, unparsable := certs.Parse(a.Certificate)
	refuse := func(code trust.RefusalCode, detail string) *item {
		return &item{entry: a, refused: &RefusedAnchor{ID: a.ID, Code: code, Detail: detail, Certificate: c, Entry: a}}
	}

	var chain []*certs.Certificate
	switch n := t.Of[at]; {
	case cas.pool == nil: // damaged
		return new(item)
	case n == refused:
		why := t.refusal(at)
		return refuse(why.Code, why.Detail)
	case unparsable != nil:
		h.note(unparsable)
		return new(item)
	case n == unverified:
		var err error
		if chain, err = t.chainOf(c, cas); err != nil {
			return refuse(trust.NotChained, err.Error())
		}
	default:
		chain = cas.chains[n]
	}

	if !c.IsCA {
		chain = slices.Concat([]*certs.Certificate{c}, chain)
	} else if len(chain) == 0 || chain[0].Digest() != c.Digest() {
		h.note(errors.New("the findings do not fit anchor " + a.ID))
		return new(item)
	}

	x := anchored(a, h.Province, chain)
	x.pool = cas.pool
	return &item{entry: &x.Anchor, anchored: x}
}
