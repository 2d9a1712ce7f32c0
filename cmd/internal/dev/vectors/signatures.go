package main

import (
	"bytes"
	"encoding/asn1"
	"math/big"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func signatureVectors() []definition { return slices.Concat(keysAndSignatures(), envelopeRules()) }

// nationalKey returns one of the coordinator's three keys. The threshold is 2.
func nationalKey(i int) *sm2sig.PrivateKey { return key("national " + string(rune('0'+i))) }

// signedByNational replaces the signers with keys of the coordinator.
func signedByNational(indexes ...int) edit {
	var keys []*sm2sig.PrivateKey
	for _, i := range indexes {
		keys = append(keys, nationalKey(i))
	}

	return signedBy(keys...)
}

// afterSigning edits the envelope as a value.
func afterSigning(f func(e *dsse.Envelope)) edit { return inEnvelope(editValue(f)) }

// reencode replaces the first signature with another encoding of its r and s.
func reencode(encode func(r, s *big.Int) []byte) edit {
	return afterSigning(func(e *dsse.Envelope) {
		var sig struct{ R, S *big.Int }
		must(asn1.Unmarshal(e.Signatures[0].Sig, &sig))
		e.Signatures[0].Sig = encode(sig.R, sig.S)
	})
}

func derSignature(r, s *big.Int) []byte { return der.Sequence(der.BigInt(r), der.BigInt(s)) }

func keysAndSignatures() []definition {
	const prefixLen = 26 // bytes before the point
	spki := key("other").Public().Bytes()
	offCurve := bytes.Clone(spki)
	offCurve[len(spki)-1] ^= 1
	compressedKey := der.Sequence(
		spki[2:prefixLen-3],
		der.BitString(slices.Concat([]byte{2 + spki[len(spki)-1]&1}, spki[prefixLen+1:prefixLen+33])),
	)

	// The order of the curve, from GB/T 32918.5.
	order, _ := new(big.Int).SetString("fffffffeffffffffffffffffffffffff7203df6b21c6052b53bbf40939d54123", 16)
	const badSignature = trust.BadSignature
	return []definition{
		firstNational(accepted, "S1-key", "A key is the 91 bytes of a point on the curve.", setEntry("caKey", spki)),
		firstNational(malformed, "S1-off-curve", "The point of a key is not on the curve.",
			setEntry("caKey", offCurve)),
		firstNational(malformed, "S1-compressed", "The point of a key is compressed.",
			setEntry("caKey", compressedKey)),
		firstNational(
			malformed,
			"S1-other-curve",
			"A key names the curve P-256.",
			setEntry("caKey",
				mustReplace(spki, "\x2a\x81\x1c\xcf\x55\x01\x82\x2d", "\x2a\x86\x48\xce\x3d\x03\x01\x07")),
		),

		firstHead(accepted, "S2-der", "A head's signature is in DER.", reencode(derSignature)),
		firstHead(
			badSignature,
			"S2-raw",
			"A head's signature is r and s in 64 bytes.",
			reencode(func(r, s *big.Int) []byte {
				return append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
			}),
		),
		firstHead(
			badSignature,
			"S2-leading-zero",
			"The r of a head's signature has a needless zero byte.",
			reencode(func(r, s *big.Int) []byte {
				return der.Sequence(der.Element(asn1.TagInteger, []byte{0}, der.BigInt(r)[2:]), der.BigInt(s))
			}),
		),
		firstHead(
			badSignature,
			"S2-trailing-byte",
			"A byte follows a head's signature.",
			reencode(func(r, s *big.Int) []byte {
				return append(derSignature(r, s), 0)
			}),
		),
		firstHead(badSignature, "S2-out-of-range", "A head's signature has s + n in place of s.",
			reencode(func(r, s *big.Int) []byte { return derSignature(r, s.Add(s, order)) })),
	}
}

func envelopeRules() []definition {
	const belowThreshold = trust.ThresholdMissed
	sizeCase := func(code trust.RefusalCode, name, description string, size int) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted)
			w.offerHead(code)
			w.padTo(size)
			w.wantFreshIf(code)
		})
	}

	signatureCount := func(n int) edit {
		return afterSigning(func(e *dsse.Envelope) {
			e.Signatures = append(
				e.Signatures,
				slices.Repeat([]dsse.Signature{{KeyID: "x", Sig: []byte{0}}}, n-len(e.Signatures))...,
			)
		})
	}

	return []definition{
		sizeCase(accepted, "S3-largest-head", "The envelope of a head has 48 KiB.", 48<<10),
		sizeCase(trust.TooLarge, "S3-head-too-large", "The envelope of a head has one byte more than 48 KiB.",
			48<<10+1),
		passes("S3-largest-national-list", "The envelope of a national list has 2 MiB.", func(w *world) {
			w.offerNational(accepted)
			w.padTo(2 << 20)
			w.offerHead(accepted)
			w.wantStanding("fresh")
		}),
		refused(
			"S3-national-list-too-large",
			"The envelope of a national list has one byte more than 2 MiB.",
			func(w *world) {
				w.offerNational(trust.TooLarge)
				w.padTo(2<<20 + 1)
				w.wantUnavailable()
			},
		),
		firstNational(accepted, "S3-most-signatures", "An envelope has 64 signatures.", signatureCount(64)),
		firstNational(malformed, "S3-too-many-signatures", "An envelope has 65 signatures.", signatureCount(65)),
		firstHead(malformed, "S3-payload-type", "A head is signed with the payload type of a trust list.",
			signedAs(list.PayloadType)),

		firstNational(
			accepted,
			"S4-others-ignored",
			"A wrong signature of a listed key and one of an unknown key precede the right ones.",
			signedBy(key("other"), nationalKey(0), nationalKey(1)),
			afterSigning(func(e *dsse.Envelope) {
				e.Signatures = slices.Insert(e.Signatures, 0, signMessage(nationalKey(0), []byte("another message")))
			}),
		),
		firstNational(belowThreshold, "S4-payload-alone", "A signature covers the payload alone.",
			afterSigning(func(e *dsse.Envelope) { e.Signatures[0] = signMessage(nationalKey(0), e.Payload) })),
		firstHead(trust.BadSignature, "S4-other-payload-type",
			"A head's signature covers another payload type than the envelope states.",
			signedAs(list.PayloadType), inEnvelope(set("payloadType", head.PayloadType))),
		firstNational(belowThreshold, "S4-other-keyid", "A right signature has the key id of another listed key.",
			inEnvelope(set("signatures.0.keyid", nationalKey(2).Public().ID()))),
		firstNational(belowThreshold, "S4-upper-case-keyid", "A right signature has its key id in upper case.",
			afterSigning(func(e *dsse.Envelope) { e.Signatures[0].KeyID = strings.ToUpper(e.Signatures[0].KeyID) })),

		firstNational(accepted, "S5-met", "The last and the first of three keys meet a threshold of 2.",
			signedByNational(2, 0)),
		firstNational(belowThreshold, "S5-missed", "One key has signed, and the threshold is 2.", signedByNational(0)),
		firstNational(
			belowThreshold,
			"S5-signed-twice",
			"One key has made two different signatures, and the threshold is 2.",
			signedByNational(0, 0),
			afterSigning(func(e *dsse.Envelope) {
				e.Signatures[1].Sig = must(nationalKey(0).Sign(dsse.PAE(e.PayloadType, e.Payload)))
			}),
		),
		firstNational(belowThreshold, "S5-unsigned", "An envelope has no signature.", signedBy()),
	}
}
