package registry

import "github.com/hutong-project/hutong/trust"

// A Loss reports a finished recovery: what came back from other provinces, and what may be lost. It
// must not be modified.
type Loss struct {
	_        struct{}   `cbor:",toarray"`
	Why      string     `json:"why"`
	Finished trust.Time `json:"finished"`
	// Since is the time of the backup. Data that is never published, such as objections, is lost
	// from then until Finished. After a recovery without a backup, Since is the start of the
	// recovery, and the loss may reach further back.
	Since trust.Time `json:"since"`
	// UnpublishedSince is the time of the last head that the cluster has recovered. Later status
	// changes and trust lists may be lost.
	UnpublishedSince trust.Time `json:"unpublishedSince"`
	From             Extent     `json:"from"` // when the recovery began
	To               Extent     `json:"to"`   // when it ended
	// provinces that the operator gave up waiting for; they may have more data. The local province
	// stands for data that no other province has.
	Without []trust.Province `json:"without,omitzero"`
	// mirrors that did not report, or did not deliver what they reported
	Mirrors      []string   `json:"mirrors,omitzero"`
	Acknowledged trust.Time `json:"acknowledged,omitzero"`
	By           string     `json:"by,omitzero"` // the operator who acknowledged it
}

// MayHaveLostStatuses reports whether p is the local province, and its operator has yet to acknowledge a
// recovery that other provinces did not complete. Authorities without heartbeats may then have stated
// more than the log has. A complete recovery can lose only the last moments, and does not count.
func (v *View) MayHaveLostStatuses(p *Province) bool {
	loss := v.LossReport
	if loss == nil || !loss.Acknowledged.IsZero() || !p.IsLocal || p.Entry == nil {
		return false
	}

	return len(loss.Without) > 0 || loss.To.Epoch != p.Entry.Epoch
}

// An Extent describes how far the local province's data reaches. Without a head, only Batches may
// be set.
type Extent struct {
	_     struct{} `cbor:",toarray"`
	Epoch uint64   `json:"epoch"`
	Head  uint64   `json:"head"`
	// when the head was issued; the head pins leaves, trustList and listDigest
	Issued     trust.Time   `json:"issued,omitzero"`
	Leaves     uint64       `json:"leaves"`
	TrustList  uint64       `json:"trustList"`
	ListDigest trust.Digest `json:"listDigest,omitzero"`
	Batches    []LastBatch  `json:"batches,omitzero"` // in ascending order of authority
}

// A LastBatch is the number of an authority's last batch in the log.
type LastBatch struct {
	_         struct{} `cbor:",toarray"`
	Authority string   `json:"authority"`
	Number    uint64   `json:"number"`
}
