package receipt

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// BatchPayloadType is the payload type of a Batch.
const BatchPayloadType = "application/vnd.hutong.batch-receipt+json"

var batchFormat = dsse.Format{Name: "batch receipt", PayloadType: BatchPayloadType, MaxBytes: 8 << 10}

// A Batch is a province's statement that its status log has a batch. With it, the authority can
// prove that a log without the batch has lost or suppressed it.
type Batch struct {
	Version      int            `json:"formatVersion"` // 1; set when it is signed
	Province     trust.Province `json:"province"`
	Authority    string         `json:"authority"`
	Number       uint64         `json:"number"`
	Digest       trust.Digest   `json:"digest"` // SM3 of the signed batch
	Position     uint64         `json:"position"`
	Recorded     trust.Time     `json:"recorded"`
	NationalList uint64         `json:"nationalList"` // the number of a national list that names the signing key

	Extensions trust.Extensions `json:"extensions,omitzero"`
}

// Sign returns the envelope, signed with the first of keys that nationalList names as a head key of
// the province, or ErrNoHeadKey.
func (b Batch) Sign(nationalList *national.List, keys []*sm2sig.PrivateKey) ([]byte, error) {
	b.Version = FormatVersion
	b.NationalList = nationalList.Sequence
	return sign(batchFormat, b, allowedSigningKeys(nationalList, b.Province), keys)
}

// A BatchDocument is a parsed batch receipt. Its content is unproven until Verify succeeds.
type BatchDocument struct {
	Batch
	envelope *dsse.Envelope
}

// ReadBatch parses an envelope. Refusals: TooLarge, UnsupportedVersion, Malformed.
func ReadBatch(data []byte) (*BatchDocument, error) {
	envelope, err := batchFormat.Parse(data)
	if err != nil {
		return nil, err
	}

	d := &BatchDocument{envelope: envelope}
	if err := strictjson.UnmarshalVersioned(batchFormat.Name, envelope.Payload, FormatVersion, &d.Batch); err != nil {
		return nil, err
	}

	if err := d.Extensions.Check(); err != nil {
		return nil, err
	}

	return d, nil
}

// Verify is like Document.Verify.
func (d *BatchDocument) Verify(nationalList *national.List) error {
	return verifyEnvelope(d.envelope, nationalList, d.Province, d.Recorded)
}
