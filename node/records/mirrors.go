package records

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// mirrorTag is the first reason in a record from a mirror, and the mirror's name is the second. No
// verdict has this reason.
const mirrorTag = "from-mirror"

// mirrorIn returns the name of the mirror that reported u, or "", and the remaining reasons.
func mirrorIn(u *wire.UsageRecord) (name string, reasons []string) {
	if r := u.Reasons; len(r) >= 2 && r[0] == mirrorTag {
		return r[1], r[2:]
	}

	return "", u.Reasons
}

// FromMirror durably stores the records of a mirror's verdicts, and returns how many it stored.
// They then travel like this node's own. uses must have passed wire.CheckUses, and name must be
// that of an admitted mirror. Repeating a call adds nothing. The error wraps wire.ErrBusy if the
// mirror has used up its quota.
//
// A mirror is believed only about its own verdicts. It cannot tell who asked, so a record that
// names an office or a query is dropped.
func (m *Manager) FromMirror(name string, uses []wire.UsageRecord) (int, error) {
	national := m.cfg.Registry.View().National
	if national == nil {
		return 0, wire.ErrBusy
	}

	good := make([]wire.UsageRecord, 0, len(uses))
	for _, u := range uses {
		_, listed := national.Province(u.HomeProvince)
		if _, query := queries.RecordedQueryOf(&u); query || !listed || u.Requester+u.Matter+u.Case+u.Purpose != "" {
			continue
		}

		// with an id of its choice, a mirror could replace the record of another
		id := sm3.Sum(append(u.ID[:], name...))
		u.ID = [16]byte(id[:])
		u.VerifierProvince = m.cfg.Own
		u.Reasons = slices.Concat([]string{mirrorTag, name}, u.Reasons[:min(len(u.Reasons), wire.MaxUsageReasons-2)])
		good = append(good, u)
	}

	return m.keep(context.Background(), good, row.Verdicts, &m.verdicts, mirrorShare)
}
