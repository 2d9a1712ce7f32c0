package national

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

var envelopeFormat = dsse.Format{Name: "national list", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is a parsed list: well-formed but not verified. It must not be modified and is safe
// for concurrent use.
type Document struct {
	List
	Digest trust.Digest         // SM3 of the payload as transmitted
	Raw    []byte               // the envelope as transmitted
	Roots  []*certs.Certificate // List.Roots, parsed, in the same order

	envelope        *dsse.Envelope
	provincesByCode map[trust.Province]*Province
	revocations     revocationIndex
	typeIndexByName map[string]int // see Catalogue.indexNames
}

// Read parses and validates an enveloped list, including its key proofs. It copies raw. It does not
// verify the envelope's signatures, so it accepts a partly signed list. Refusals: TooLarge,
// UnsupportedVersion, Malformed, Contradiction, BadSignature (a key proof).
func Read(raw []byte) (*Document, error) {
	d, err := ReadTrusted(raw)
	if err != nil {
		return nil, err
	}

	if err := d.CheckKeyProofs(); err != nil {
		return nil, err
	}

	return d, nil
}

// CheckKeyProofs verifies the key proofs of a list from ReadTrusted. The largest list has
// thousands, which take about a second. The refusal is BadSignature.
func (d *Document) CheckKeyProofs() error {
	if err := d.checkKeyProofs(); err != nil {
		return wrapCheckErr(err, d)
	}

	return nil
}

// ReadTrusted is Read without verifying the key proofs. Unless a trusted party has verified them,
// call CheckKeyProofs after checking the signatures.
func ReadTrusted(raw []byte) (*Document, error) {
	d, envelope, err := dsse.Read(envelopeFormat, raw, readPayload)
	if err != nil {
		return nil, err
	}

	d.Raw = bytes.Clone(raw)
	d.Digest = envelope.Digest()
	d.envelope = envelope
	return d, nil
}

func readPayload(payload []byte) (*Document, error) {
	doc := new(Document)
	if err := strictjson.UnmarshalCoreFormat(envelopeFormat.Name, payload, FormatVersion, &doc.List); err != nil {
		return nil, explainUnreadable(payload, err)
	}

	roots, err := doc.List.validate()
	if err != nil {
		return nil, explainUnreadable(payload, wrapCheckErr(err, doc))
	}

	doc.Roots = roots
	doc.revocations = indexRevocations(doc.RevokedCertificates)
	doc.typeIndexByName = doc.Catalogue.indexNames()
	doc.provincesByCode = make(map[trust.Province]*Province, len(doc.Provinces))
	for i := range doc.Provinces {
		doc.provincesByCode[doc.Provinces[i].Code] = &doc.Provinces[i]
	}

	return doc, nil
}

func wrapCheckErr(err error, d *Document) error {
	return fmt.Errorf("checking national list %d: %w", d.Sequence, err)
}

// Payload returns the deterministic JSON to be signed. It rejects the same lists as Read, with the
// same codes.
func (l *List) Payload() ([]byte, error) {
	return dsse.MarshalPayload(envelopeFormat, l, func(payload []byte) (*Document, error) {
		d, err := readPayload(payload)
		if err != nil {
			return nil, err
		}

		return d, d.CheckKeyProofs()
	})
}

// Sign returns the list in an envelope signed by each key. It does not check the threshold;
// signatures can be added later.
func (l *List) Sign(keys ...*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := l.Payload()
	if err != nil {
		return nil, err
	}

	return envelopeFormat.Sign(payload, keys...)
}

// Province returns the entry of the given province, in constant time.
func (d *Document) Province(code trust.Province) (*Province, bool) {
	p, ok := d.provincesByCode[code]
	return p, ok
}

// TrialRootName is part of the common name of every root that a coordinator makes for itself.
const TrialRootName = "试用根证书"

// HasTrialRoot reports whether the list has a root that the coordinator made for itself. 电子签名法
// requires a licensed CA, so such a root serves only for trials.
func (d *Document) HasTrialRoot() bool {
	return slices.ContainsFunc(d.Roots, func(c *certs.Certificate) bool {
		return strings.Contains(c.CommonName(), TrialRootName)
	})
}
