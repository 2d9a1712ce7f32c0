package list

import (
	"encoding/base64"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MaxCompressedBytes limits the compressed size of a list that a cluster publishes. Another province
// that has no earlier list must receive it in one message, which has at most 32 MiB.
const MaxCompressedBytes = 30 << 20

// refuseSize returns the refusal for a list that exceeds a limit, with the remedy.
func refuseSize(problem error) error {
	return trust.Refuse(trust.TooLarge,
		"%v; published anchors cannot be removed, so add fewer: one anchor for an authority's CA, with --subject, covers every renewed certificate",
		problem)
}

// signedSize returns the size of the envelope of a payload, with room for all signatures.
func signedSize(payloadBytes int) int {
	const maxSignatureJSONBytes = 256
	return base64.StdEncoding.EncodedLen(payloadBytes) + dsse.MaxSignatures*maxSignatureJSONBytes
}

// Draft returns l as a document without signatures. It refuses a list that could not be published
// because of its size as TooLarge, with the limit and the remedy. Other refusals are those of Read.
func (l *List) Draft() (*Document, error) {
	if len(l.Anchors) > MaxAnchors {
		return nil, refuseSize(fmt.Errorf("the trust list has %d anchors, must have at most %d",
			len(l.Anchors), MaxAnchors))
	}

	payload, err := strictjson.Marshal(l)
	if err != nil {
		return nil, trust.BadField(envelopeFormat.Name, "%v", err)
	}

	if size := signedSize(len(payload)); size > MaxBytes {
		return nil, refuseSize(fmt.Errorf("the signed list would have %d bytes, must have at most %d", size, MaxBytes))
	}

	doc, err := readEnvelope(&dsse.Envelope{PayloadType: PayloadType, Payload: payload})
	if err != nil {
		return nil, err
	}

	if err := doc.CheckCompressedSize(); err != nil {
		return nil, err
	}

	doc.Raw, err = doc.envelope.Marshal()
	return doc, err
}

// CheckCompressedSize returns a TooLarge refusal if d compresses to more than MaxCompressedBytes.
// Only the list's own province checks this.
func (d *Document) CheckCompressedSize() error {
	if len(d.envelope.Payload) <= MaxCompressedBytes {
		return nil // even random bytes would fit the message
	}

	if size := len(d.Compressed()); size > MaxCompressedBytes {
		return refuseSize(fmt.Errorf("the trust list compresses to %d bytes, must compress to at most %d",
			size, MaxCompressedBytes))
	}

	return nil
}

// Size returns the size of the list in bytes, as SizeOf does, and its size in the form of Compress.
func (h *Indexed) Size() (envelopeBytes, compressedBytes int) {
	if h.source.Size != nil {
		return h.source.Size()
	}

	data, err := h.source.Read()
	h.recordLoadErr(err)
	return SizeOf(data), len(data)
}

// SignatureChecks estimates how many of MaxSignatureChecks the list can need. An anchor that does not
// identify its issuer's key is checked against each listed key of that CA, so the estimate counts all
// of those keys for an accepted end entity, and one check for any other anchor. It parses only the CAs.
func (h *Indexed) SignatureChecks() int {
	cas := h.loadCAs()
	table := h.loadTable()
	if table == nil {
		return 0
	}

	keysByName := groupKeysByName(cas.certificates)
	checks := 0
	for pos, outcome := range table.ByAnchor {
		isEndEntityWithCA := outcome != outcomeRefused && table.flags[pos].isEndEntity() && len(cas.chains[outcome]) > 0
		if !isEndEntityWithCA {
			checks++
			continue
		}

		checks += len(keysByName[cas.chains[outcome][0].Subject()])
	}

	return checks
}
