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

var format = dsse.Format{Name: "national list", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is a parsed list: well-formed but not verified. It must not be modified and is safe
// for concurrent use.
type Document struct {
	List
	Digest trust.Digest         // SM3 of the payload as transmitted
	Raw    []byte               // the envelope as transmitted
	Roots  []*certs.Certificate // List.Roots, parsed, in the same order

	envelope  *dsse.Envelope
	provinces map[trust.Province]*Province
	revoked   revocations
	typeNames map[string]int // see Catalogue.indexNames
}

// Read parses and validates an enveloped list, including its key proofs. It copies raw. It does not
// verify the envelope's signatures, so it accepts a partly signed list. Refusals: TooLarge,
// UnsupportedVersion, Malformed, Contradiction, BadSignature (a key proof).
func Read(raw []byte) (*Document, error) {
	d, err := ReadTrusted(raw)
	if err != nil {
		return nil, err
	}

	if err := d.CheckProofs(); err != nil {
		return nil, err
	}

	return d, nil
}

// CheckProofs verifies the key proofs of a list from ReadTrusted. The largest list has thousands,
// which take about a second. The refusal is BadSignature.
func (d *Document) CheckProofs() error {
	if err := d.checkProofs(); err != nil {
		return checked(err, d)
	}

	return nil
}

// ReadTrusted is Read without verifying the key proofs. Unless a trusted party has verified them,
// call CheckProofs after checking the signatures.
func ReadTrusted(raw []byte) (*Document, error) {
	d, envelope, err := dsse.Read(format, raw, readPayload)
	if err != nil {
		return nil, err
	}

	d.Raw = bytes.Clone(raw)
	d.Digest = envelope.Digest()
	d.envelope = envelope
	return d, nil
}

func readPayload(payload []byte) (*Document, error) {
	d := new(Document)
	if err := strictjson.UnmarshalCore(format.Name, payload, FormatVersion, &d.List); err != nil {
		return nil, err
	}

	roots, err := d.List.check()
	if err != nil {
		return nil, checked(err, d)
	}

	d.Roots = roots
	d.revoked = indexRevocations(d.RevokedCertificates)
	d.typeNames = d.Catalogue.indexNames()
	d.provinces = make(map[trust.Province]*Province, len(d.Provinces))
	for i := range d.Provinces {
		d.provinces[d.Provinces[i].Code] = &d.Provinces[i]
	}

	return d, nil
}

func checked(err error, d *Document) error {
	return fmt.Errorf("checking national list %d: %w", d.Sequence, err)
}

// Payload returns the deterministic JSON to be signed. It rejects the same lists as Read, with the
// same codes.
func (l *List) Payload() ([]byte, error) {
	return dsse.MarshalPayload(format, l, func(payload []byte) (*Document, error) {
		d, err := readPayload(payload)
		if err != nil {
			return nil, err
		}

		return d, d.CheckProofs()
	})
}

// Sign returns the list in an envelope signed by each key. It does not check the threshold;
// signatures can be added later.
func (l *List) Sign(keys ...*sm2sig.PrivateKey) ([]byte, error) {
	payload, err := l.Payload()
	if err != nil {
		return nil, err
	}

	return format.Sign(payload, keys...)
}

// Province returns the entry of code. It takes constant time.
func (d *Document) Province(code trust.Province) (*Province, bool) {
	p, ok := d.provinces[code]
	return p, ok
}

// TrialRootName is part of the common name of every root that a coordinator makes for itself.
const TrialRootName = "试用根证书"

// HasTrialRoot reports whether the list has a root that the coordinator made for itself. 电子签名法
// demands a licensed CA, so such a root serves only for trials.
func (d *Document) HasTrialRoot() bool {
	return slices.ContainsFunc(d.Roots, func(c *certs.Certificate) bool {
		return strings.Contains(c.CommonName(), TrialRootName)
	})
}
