package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

var (
	clockKey = store.MetaKey("clock")

	// errStale means that the state has changed since the leader verified the command.
	errStale = errors.New("the state has changed since the command was verified")
)

// A Machine applies commands. Its memory follows from the database, so a reloaded machine equals
// the original. It is not safe for concurrent use.
type Machine struct {
	own     trust.Province
	applied uint64
	version uint64     // the cluster version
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

// Load reads the state of own's cluster from its database.
func Load(own trust.Province, v *store.View) (*Machine, error) {
	m := &Machine{own: own, provinces: map[trust.Province]*province{}}
	var err error
	if m.applied, _, err = v.Applied(); err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}

	if m.version, err = ClusterVersion(v); err != nil {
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
		return nil, fmt.Errorf("loading the recovery state: %w", err)
	}

	lower, upper := store.AllProvinces()
	err = scan(v, lower, upper, func(key []byte, r *record) error {
		p := m.addProvince(store.ProvinceOf(key))
		p.headEntry = m.applied
		p.pendingEntry = m.applied
		if err := p.load(v, r, m.national.list); err != nil {
			return fmt.Errorf("loading province %s: %w", p.code, err)
		}

		if p.local {
			if err := p.loadHeartbeats(v); err != nil {
				return err
			}
		}

		if m.national.list != nil {
			p.setEntry(m.national.list)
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

// Judge makes the machine reject the commands that judge rejects. Tests use it to simulate a faulty
// build.
func (m *Machine) Judge(judge func(command any) error) { m.judge = judge }

// FormatVersion returns the format version for the next entry: that of the national list in force,
// or 1 without a list.
func (m *Machine) FormatVersion() int {
	if m.national.list == nil {
		return 1
	}

	return m.national.list.Policy.FormatVersion
}

// AppliedIndex returns the index of the last entry that was applied.
func (m *Machine) AppliedIndex() uint64 { return m.applied }

// Apply applies the entry at index and adds its writes to b. An error means that this node would
// diverge or cannot read its disk. The node must then stop, and the machine must not be used again.
func (m *Machine) Apply(b *store.Batch, index, term uint64, data []byte) (Reply, error) {
	if index <= m.applied {
		return Reply{}, fmt.Errorf("applying entry %d after %d", index, m.applied)
	}

	body, err := Decode(data)
	if err != nil {
		return Reply{}, fmt.Errorf("applying entry %d: %w", index, err)
	}

	m.entry = index
	m.receipts = nil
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

// Skip records an entry that is not a command. An error means that the node must stop.
func (m *Machine) Skip(b *store.Batch, index, term uint64, data []byte) error {
	return m.finish(b, index, term, 0, data, &Reply{})
}

func (m *Machine) finish(b *store.Batch, index, term uint64, kind Kind, data []byte, reply *Reply) error {
	if p := m.provinces[m.own]; p != nil {
		if err := p.followHeartbeats(b, m.newest); err != nil {
			return fmt.Errorf("applying entry %d: %w", index, err)
		}
	}

	for _, p := range m.order {
		if p.dirty || p.log.dirty {
			p.save(b)
			p.summarize()
		}
	}

	if err := m.digests.append(b, Decided{Index: index, Kind: kind}, data, reply, m.summary); err != nil {
		return fmt.Errorf("computing the digest of entry %d: %w", index, err)
	}

	m.applied = index
	b.SetApplied(index, term)
	return nil
}

// apply runs a command's row of the table. It returns a refusal, errStale, or a fatal error.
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
	if p := m.provinces[m.own]; p != nil {
		p.forgetHeartbeatsAfter(b, m.newest)
	}

	return nil
}

// member returns a province that is in the national list.
func (m *Machine) member(code trust.Province) (*province, error) {
	if m.national.list == nil {
		return nil, trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	p := m.provinces[code]
	if p == nil || p.entry == nil {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", code, m.national.list.Sequence)
	}

	return p, nil
}

// local is like member, but requires the own province.
func (m *Machine) local(code trust.Province) (*province, error) {
	p, err := m.member(code)
	if err == nil && !p.local {
		err = trust.Refuse(
			trust.ForeignProvince,
			"the heads of %s are signed by its own cluster, this is the one of %s",
			code, m.own,
		)
	}

	return p, err
}

// foreign is like member, but requires another province.
func (m *Machine) foreign(code trust.Province) (*province, error) {
	p, err := m.member(code)
	if err == nil && p.local {
		err = trust.Refuse(trust.ForeignProvince, "the heads of %s are signed here and not accepted from outside", code)
	}

	return p, err
}

// addProvince adds an empty province.
func (m *Machine) addProvince(code trust.Province) *province {
	p := newProvince(code)
	p.local = code == m.own
	at, _ := slices.BinarySearchFunc(m.order, code, func(p *province, code trust.Province) int {
		return cmp.Compare(p.code, code)
	})

	m.provinces[code] = p
	m.order = slices.Insert(m.order, at, p)
	return p
}
