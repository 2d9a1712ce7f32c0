package records

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// mirrorReasonMarker is the first reason in a record from a mirror, and the mirror's name is the
// second. No verdict has this reason.
const mirrorReasonMarker = "from-mirror"

// splitMirrorName returns the name of the mirror that reported u, or "", and the remaining reasons.
func splitMirrorName(u *wire.UsageRecord) (name string, reasons []string) {
	if r := u.Reasons; len(r) >= 2 && r[0] == mirrorReasonMarker {
		return r[1], r[2:]
	}

	return "", u.Reasons
}

// ReceiveFromMirror durably stores the records of a mirror's verdicts and returns how many it
// stored. They are then handled like this node's own records. The records must have passed
// wire.ValidateUsageRecords, and name must be the name of an admitted mirror. The call is
// idempotent. The error wraps wire.ErrBusy if the mirror has used up its quota.
//
// A mirror is trusted only about its own verdicts. It cannot tell who asked, so a record that names
// an office or a query is dropped.
func (m *Manager) ReceiveFromMirror(name string, records []wire.UsageRecord) (int, error) {
	national := m.cfg.Registry.View().National
	if national == nil {
		return 0, wire.ErrBusy
	}

	accepted := make([]wire.UsageRecord, 0, len(records))
	for _, record := range records {
		_, isListed := national.Province(record.HomeProvince)
		_, isQuery := home.RecordedQueryOf(&record)
		hasRequestDetails := record.Requester+record.Matter+record.Case+record.Purpose != ""
		if isQuery || !isListed || hasRequestDetails {
			continue
		}

		// If a mirror could choose the ID, it could overwrite another sender's record.
		id := sm3.Sum(append(record.ID[:], name...))
		record.ID = [16]byte(id[:])
		record.VerifierProvince = m.cfg.LocalProvince
		record.Reasons = slices.Concat(
			[]string{mirrorReasonMarker, name},
			record.Reasons[:min(len(record.Reasons), wire.MaxUsageReasons-2)],
		)
		accepted = append(accepted, record)
	}

	return m.ingest(context.Background(), accepted, row.KindVerdict, &m.verdictQuota, mirrorQuotaDivisor)
}
