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
	latestTimeKey = store.MetaKey("clock")

	// errStale means that the state has changed since the leader verified the command.
	errStale = errors.New("the state has changed since the command was verified")
)

// A Machine applies commands. Its in-memory state is derived from the database, so a reloaded
// machine equals the original. It is not safe for concurrent use.
type Machine struct {
	localProvince  trust.Province
	appliedIndex   uint64
	clusterVersion uint64
	latestTime     trust.Time // the latest time that any command carried

	nationalChain   nationalChain
	recovery        recoveryState
	provinces       map[trust.Province]*province // never shrinks
	sortedProvinces []*province                  // sorted by code: writes must not depend on map order
	digestChain     digestChain

	entryIndex uint64    // index of the current entry
	receipts   []Receipt // of the current entry

	lastView      *registry.View          // last result of View
	commandFilter func(command any) error // see SetCommandFilter
}

// Load reads the state of localProvince's cluster from its database.
func Load(localProvince trust.Province, v *store.View) (*Machine, error) {
	m := &Machine{localProvince: localProvince, provinces: map[trust.Province]*province{}}
	var err error
	if m.appliedIndex, _, err = v.LastApplied(); err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}

	if m.clusterVersion, err = ClusterVersion(v); err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}

	rawTime, err := v.Load(latestTimeKey)
	if err != nil {
		return nil, fmt.Errorf("loading the registry: %w", err)
	}

	if len(rawTime) == 8 {
		m.latestTime = trust.Time(binary.BigEndian.Uint64(rawTime))
	}

	if err := m.nationalChain.load(v); err != nil {
		return nil, fmt.Errorf("loading the national list: %w", err)
	}

	if err := m.recovery.load(v); err != nil {
		return nil, fmt.Errorf("loading the recovery state: %w", err)
	}

	lower, upper := store.ProvinceRange()
	err = scanRecords(v, lower, upper, func(key []byte, r *provinceRecord) error {
		p := m.addProvince(store.ProvinceOf(key))
		p.headRaftIndex = m.appliedIndex
		p.pendingHeadRaftIndex = m.appliedIndex
		if err := p.load(v, r, m.nationalChain.list); err != nil {
			return fmt.Errorf("loading province %s: %w", p.code, err)
		}

		if p.isLocal {
			if err := p.loadHeartbeats(v); err != nil {
				return err
			}
		}

		if m.nationalChain.list != nil {
			p.setNationalEntry(m.nationalChain.list)
		}

		p.updateDigest()
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("loading the provinces: %w", err)
	}

	if err := m.digestChain.load(v, m.appliedIndex); err != nil {
		return nil, fmt.Errorf("loading the digest of decisions: %w", err)
	}

	return m, nil
}

// SetCommandFilter makes the machine reject the commands that filter rejects. Tests use it to
// simulate a faulty build.
func (m *Machine) SetCommandFilter(filter func(command any) error) { m.commandFilter = filter }

// FormatVersion returns the format version for the next entry: that of the national list in force,
// or 1 without a list.
func (m *Machine) FormatVersion() int {
	if m.nationalChain.list == nil {
		return 1
	}

	return m.nationalChain.list.Policy.FormatVersion
}

// AppliedIndex returns the index of the last entry that was applied.
func (m *Machine) AppliedIndex() uint64 { return m.appliedIndex }

// Apply applies the entry at index and adds its writes to b. An error means that this node would
// diverge or cannot read its disk. The node must then stop, and the machine must not be used again.
func (m *Machine) Apply(b *store.Batch, index, term uint64, data []byte) (Reply, error) {
	if index <= m.appliedIndex {
		return Reply{}, fmt.Errorf("cannot apply entry %d after entry %d", index, m.appliedIndex)
	}

	body, err := DecodeCommand(data)
	if err != nil {
		return Reply{}, fmt.Errorf("applying entry %d: %w", index, err)
	}

	m.entryIndex = index
	m.receipts = nil
	reply, err := replyFromError(m.apply(b, body))
	if err != nil {
		return Reply{}, fmt.Errorf("applying entry %d (%T): %w", index, body, err)
	}

	reply.Receipts = m.receipts
	if err := m.finishEntry(b, index, term, definitionOf(body).kind, data, &reply); err != nil {
		return Reply{}, err
	}

	reply.Index = index
	for i := range reply.Receipts {
		reply.Receipts[i].RaftIndex = index
	}

	return reply, nil
}

// ApplyNonCommand records an entry that is not a command. An error means that the node must stop.
func (m *Machine) ApplyNonCommand(b *store.Batch, index, term uint64, data []byte) error {
	return m.finishEntry(b, index, term, 0, data, &Reply{})
}

func (m *Machine) finishEntry(b *store.Batch, index, term uint64, kind CommandKind, data []byte, reply *Reply) error {
	if p := m.provinces[m.localProvince]; p != nil {
		if err := p.reconcileHeartbeats(b, m.latestTime); err != nil {
			return fmt.Errorf("applying entry %d: %w", index, err)
		}
	}

	for _, p := range m.sortedProvinces {
		if p.dirty || p.log.dirty {
			p.save(b)
			p.updateDigest()
		}
	}

	if err := m.digestChain.append(b, EntryDigest{Index: index, Kind: kind}, data, reply, m.appendSummary); err != nil {
		return fmt.Errorf("computing the digest of entry %d: %w", index, err)
	}

	m.appliedIndex = index
	b.SetLastApplied(index, term)
	return nil
}

// apply runs the checks and the effect that the command table defines for a command. It returns a
// refusal, errStale, or a fatal error.
func (m *Machine) apply(b *store.Batch, body any) error {
	if m.commandFilter != nil {
		if err := m.commandFilter(body); err != nil {
			return err
		}
	}

	if fragment, ok := body.(*CommandFragment); ok {
		assembledCommand, err := addFragment(b, fragment)
		if err != nil {
			return err
		}

		if assembledCommand == nil {
			return nil // more fragments follow
		}

		return m.apply(b, assembledCommand)
	}

	if _, isReset := body.(*ResetTime); !isReset {
		m.setTime(b, max(m.latestTime, CommandTime(body))) // even if the command is rejected
	}

	def := definitionOf(body)
	if m.clusterVersion < def.minClusterVersion {
		return errStale
	}

	for _, check := range def.checks {
		if err := check(m, b, body); err != nil {
			return err
		}
	}

	return def.apply(m, b, body)
}

// setTime sets the registry's clock.
func (m *Machine) setTime(b *store.Batch, t trust.Time) {
	if t != m.latestTime {
		m.latestTime = t
		b.Set(latestTimeKey, binary.BigEndian.AppendUint64(nil, uint64(t)))
	}
}

func (m *Machine) resetTime(b *store.Batch, c *ResetTime) error {
	m.setTime(b, min(m.latestTime, c.Now))
	if p := m.provinces[m.localProvince]; p != nil {
		p.clearFutureHeartbeats(b, m.latestTime)
	}

	return nil
}

// listedProvince returns a province that is in the national list.
func (m *Machine) listedProvince(code trust.Province) (*province, error) {
	if m.nationalChain.list == nil {
		return nil, trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	p := m.provinces[code]
	if p == nil || p.nationalEntry == nil {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			code, m.nationalChain.list.Sequence)
	}

	return p, nil
}

// requireLocal is like listedProvince, but accepts only the local province.
func (m *Machine) requireLocal(code trust.Province) (*province, error) {
	p, err := m.listedProvince(code)
	if err != nil {
		return p, err
	}

	if !p.isLocal {
		return p, trust.Refuse(trust.ForeignProvince,
			"the heads of %s are signed by that province's cluster, but this is the cluster of %s",
			code, m.localProvince)
	}

	return p, nil
}

// requireForeign is like listedProvince, but refuses the local province.
func (m *Machine) requireForeign(code trust.Province) (*province, error) {
	p, err := m.listedProvince(code)
	if err != nil {
		return p, err
	}

	if p.isLocal {
		return p, trust.Refuse(trust.ForeignProvince,
			"the heads of %s are signed by this cluster and cannot be accepted from elsewhere", code)
	}

	return p, nil
}

// addProvince adds an empty province.
func (m *Machine) addProvince(code trust.Province) *province {
	p := newProvince(code)
	p.isLocal = code == m.localProvince
	i, _ := slices.BinarySearchFunc(m.sortedProvinces, code, func(p *province, code trust.Province) int {
		return cmp.Compare(p.code, code)
	})

	m.provinces[code] = p
	m.sortedProvinces = slices.Insert(m.sortedProvinces, i, p)
	return p
}
