package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

var (
	clockKey = store.MetaKey("clock")

	// errMoved: the state is no longer the one that the proposer verified against.
	errMoved = errors.New("the state has moved")
)

// A Machine applies commands. What it holds in memory follows from the database alone, so a machine loaded from a
// database equals the one that wrote it. It is used by one goroutine.
type Machine struct {
	own     trust.Province
	applied uint64
	newest  trust.Time // the latest time that any command carried

	national  nationalChain
	recovery  recovery
	provinces map[trust.Province]*province // never shrinks
	order     []*province                  // sorted by code: writes must not depend on map order
	digests   digestChain

	entry    uint64    // index of the current entry
	receipts []Receipt // of the current entry

	view  *registry.View          // last result of View
	judge func(command any) error // see Judge
}

// Load reads the state of the cluster of a province from a view of its database.
func Load(own trust.Province, v *store.View) (*Machine, error) {
	m := &Machine{own: own, provinces: map[trust.Province]*province{}}
	var err error
	if m.applied, _, err = v.Applied(); err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}
	clock, err := v.Load(clockKey)
	if err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}
	if len(clock) == 8 {
		m.newest = trust.Time(binary.BigEndian.Uint64(clock))
	}
	if err := m.national.load(v); err != nil {
		return nil, fmt.Errorf("loading the national list: %w", err)
	}
	if err := m.recovery.load(v); err != nil {
		return nil, fmt.Errorf("loading whether the cluster is settled: %w", err)
	}
	lower, upper := store.AllProvinces()
	err = scan(v, lower, upper, func(key []byte, r *record) error {
		p := m.addProvince(store.ProvinceOf(key))
		p.headEntry, p.pendingEntry = m.applied, m.applied
		if err := p.load(v, r, m.national.list); err != nil {
			return fmt.Errorf("loading province %s: %w", p.code, err)
		}
		if m.national.list != nil {
			p.setEntry(m.national.list, own)
		}
		p.summarize()
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("loading the provinces: %w", err)
	}
	if err := m.digests.load(v, m.applied); err != nil {
		return nil, fmt.Errorf("loading the digest of decisions: %w", err)
	}
	return m, nil
}

// Judge makes the machine refuse commands that judge refuses and others accept, as a faulty build would. For tests.
func (m *Machine) Judge(judge func(command any) error) { m.judge = judge }

// FormatVersion returns the version whose rules decide about the next entry: that of the national list in force. It is 1 before there
// is a list.
func (m *Machine) FormatVersion() int {
	if m.national.list == nil {
		return 1
	}
	return m.national.list.Policy.FormatVersion
}

// AppliedIndex returns the index of the last entry that was applied.
func (m *Machine) AppliedIndex() uint64 { return m.applied }

// Apply applies the entry at index and adds its effect to b. An error means that the node must stop: what it would
// do is not what other nodes do, or its disk cannot be read. After an error the machine must not be used again.
func (m *Machine) Apply(b *store.Batch, index, term uint64, data []byte) (Reply, error) {
	if index <= m.applied {
		return Reply{}, fmt.Errorf("applying entry %d after %d", index, m.applied)
	}
	body, err := Decode(data)
	if err != nil {
		return Reply{}, fmt.Errorf("applying entry %d: %w", index, err)
	}
	m.entry, m.receipts = index, nil
	reply, err := replyTo(m.apply(b, body))
	if err != nil {
		return Reply{}, fmt.Errorf("applying entry %d, a %T: %w", index, body, err)
	}
	reply.Receipts = m.receipts
	if err := m.finish(b, index, term, definitionOf(body).kind, data, &reply); err != nil {
		return Reply{}, err
	}
	reply.Index = index
	for i := range reply.Receipts {
		reply.Receipts[i].Index = index
	}
	return reply, nil
}

// Skip notes an entry that does not concern the registry. An error means that the node must stop.
func (m *Machine) Skip(b *store.Batch, index, term uint64, data []byte) error {
	return m.finish(b, index, term, 0, data, &Reply{})
}

func (m *Machine) finish(b *store.Batch, index, term uint64, kind Kind, data []byte, reply *Reply) error {
	for _, p := range m.order {
		if p.dirty || p.log.dirty {
			p.save(b)
			p.summarize()
		}
	}
	if err := m.digests.append(b, Decided{Index: index, Kind: kind}, data, reply, m.summary); err != nil {
		return fmt.Errorf("summing up entry %d: %w", index, err)
	}
	m.applied = index
	b.SetApplied(index, term)
	return nil
}

// apply runs a command's row of the table. It returns a refusal, errMoved, or a fatal error.
func (m *Machine) apply(b *store.Batch, body any) error {
	if m.judge != nil {
		if err := m.judge(body); err != nil {
			return err
		}
	}
	if piece, ok := body.(*Piece); ok {
		whole, err := addPiece(b, piece)
		if err != nil || whole == nil {
			return err
		}
		return m.apply(b, whole)
	}
	if _, resets := body.(*ResetTime); !resets {
		m.setTime(b, max(m.newest, TimeOf(body))) // even if the command is rejected
	}
	def := definitionOf(body)
	for _, check := range def.checks {
		if err := check(m, b, body); err != nil {
			return err
		}
	}
	return def.apply(m, b, body)
}

// setTime sets the registry's clock.
func (m *Machine) setTime(b *store.Batch, t trust.Time) {
	if t != m.newest {
		m.newest = t
		b.Set(clockKey, binary.BigEndian.AppendUint64(nil, uint64(t)))
	}
}

func (m *Machine) resetTime(b *store.Batch, c *ResetTime) error {
	m.setTime(b, min(m.newest, c.Now))
	return nil
}

// member returns the entry and the record of a province of the national list.
func (m *Machine) member(code trust.Province) (*province, error) {
	if m.national.list == nil {
		return nil, trust.Refuse(trust.NotReady, "no national list has been adopted")
	}
	p := m.provinces[code]
	if p == nil || p.entry == nil {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", code, m.national.list.Sequence)
	}
	return p, nil
}

// local is member for a province whose heads this cluster signs.
func (m *Machine) local(code trust.Province) (*province, error) {
	p, err := m.member(code)
	if err == nil && !p.local {
		err = trust.Refuse(trust.ForeignProvince, "the heads of %s are signed by the cluster of %s, this is the one of %s", code, p.entry.Signer(), m.own)
	}
	return p, err
}

// foreign is member for a province whose heads come from elsewhere.
func (m *Machine) foreign(code trust.Province) (*province, error) {
	p, err := m.member(code)
	if err == nil && p.local {
		err = trust.Refuse(trust.ForeignProvince, "the heads of %s are signed here and not taken from outside", code)
	}
	return p, err
}

// addProvince adds an empty province.
func (m *Machine) addProvince(code trust.Province) *province {
	p := newProvince(code)
	at, _ := slices.BinarySearchFunc(m.order, code, func(p *province, code trust.Province) int { return cmp.Compare(p.code, code) })
	m.provinces[code], m.order = p, slices.Insert(m.order, at, p)
	return p
}
