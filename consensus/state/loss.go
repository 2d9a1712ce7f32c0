package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A recovery gets back only what was published. This file deals with the rest: it voids what must
// not happen twice, and keeps a report until a person has read it. docs/reference/backup.md declares
// what a restore does to each kind of state.

var lossReportKey = store.MetaKey("loss")

// AcknowledgeLoss records that a person has read the report of the recovery that ended at
// FinishedAt. Repeating it has no effect.
type AcknowledgeLoss struct {
	_              struct{} `cbor:",toarray"`
	Now            trust.Time
	FinishedAt     trust.Time
	AcknowledgedBy string
}

// prepareLossReport records the extent of the local province's data when a recovery begins.
// localProvince may be nil. Decisions on the stored proposals and uses of the stored join tokens
// may have been lost, so it also expires all open proposals and deletes all tokens.
func prepareLossReport(b *store.Batch, status *registry.Recovery, localProvince *registry.Province) error {
	status.InitialExtent = extentOf(localProvince)
	b.DeleteRange(store.JoinTokenRange())
	openProposals := map[string]*Proposal{}
	lower, upper := store.AllProposalsRange()
	err := scanRecords(b, lower, upper, func(key []byte, p *Proposal) error {
		if p.Status == ProposalPending || p.Status == ProposalApproved {
			openProposals[string(key)] = new(*p)
		}

		return nil
	})

	for _, key := range slices.Sorted(maps.Keys(openProposals)) {
		openProposals[key].Status = ProposalExpired
		b.Set([]byte(key), encode(openProposals[key]))
	}

	return err
}

func extentOf(p *registry.Province) (extent registry.Extent) {
	if p == nil {
		return extent
	}

	if h := p.Head; h != nil {
		extent.Epoch = h.Epoch
		extent.Head = h.Sequence
		extent.Issued = h.Issued
		extent.Leaves = h.Log.Size
		extent.TrustList = h.TrustList.Number
		extent.ListDigest = h.TrustList.Digest
	}

	for _, authority := range slices.Sorted(maps.Keys(p.LastBatchNumbers)) {
		extent.Batches = append(
			extent.Batches,
			registry.LastBatch{Authority: authority, Number: p.LastBatchNumbers[authority]},
		)
	}

	return extent
}

// localProvinceView returns the local province as it appears in a View, or nil.
func (m *Machine) localProvinceView() *registry.Province {
	if p := m.provinces[m.localProvince]; p != nil && p.nationalEntry != nil {
		return p.buildView(nil)
	}

	return nil
}

// storeLossReport stores the report of the recovery that ends now. If nobody has read the previous
// report, the new report also covers that report's period.
func (m *Machine) storeLossReport(b *store.Batch, mirrors []string) {
	status := m.recovery.status
	loss := registry.Loss{
		Why:      status.Reason,
		Since:    status.StartedAt,
		Finished: m.latestTime,
		From:     status.InitialExtent,
		To:       extentOf(m.localProvinceView()),
		Without:  status.SkippedProvinces,
		Mirrors:  mirrors,
	}
	loss.UnpublishedSince = cmp.Or(loss.To.Issued, loss.Since)
	if previousReport := m.recovery.lossReport; previousReport != nil && previousReport.Acknowledged.IsZero() {
		loss.Since = min(loss.Since, previousReport.Since)
		loss.UnpublishedSince = min(loss.UnpublishedSince, previousReport.UnpublishedSince)
		loss.Mirrors = slices.Compact(slices.Sorted(slices.Values(slices.Concat(mirrors, previousReport.Mirrors))))
	}

	m.recovery.setLossReport(b, loss)
}

func (r *recoveryState) setLossReport(b *store.Batch, l registry.Loss) {
	r.lossReport = &l
	b.Set(lossReportKey, encode(l))
}

func acknowledgeLoss(m *Machine, b *store.Batch, cmd *AcknowledgeLoss) error {
	switch loss := m.recovery.lossReport; {
	case cmd.AcknowledgedBy == "" || len(cmd.AcknowledgedBy) > 256:
		return trust.Refuse(trust.Malformed, "an acknowledgement must include a name of at most 256 bytes")
	case loss == nil || loss.Finished != cmd.FinishedAt:
		return trust.Refuse(Conflict, "this report is not from the latest recovery; read the current report")
	case loss.Acknowledged.IsZero():
		updatedLoss := *loss
		updatedLoss.Acknowledged = cmd.Now
		updatedLoss.By = cmd.AcknowledgedBy
		m.recovery.setLossReport(b, updatedLoss)
	}

	return nil
}
