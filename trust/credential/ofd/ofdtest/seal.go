package ofdtest

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// A Seal describes a seal to build. Setting only Version, Maker and Signers gives a valid seal.
type Seal struct {
	Version     int    // 1, 4 or 5
	ID, Name    string // default: seal-1, 测试专用章
	Maker       Identity
	Signers     [][]byte // DER
	ListDigests bool     // list the signers' digests in place of their certificates (v4, v5)
	Picture     ofdbuild.Picture

	CreatedAt, NotBefore, NotAfter trust.Time // default: the constants NotBefore, NotBefore and NotAfter
	RawSignature                   bool       // maker's signature as r ‖ s
	BitEncoding                    BitEncoding
	EndInZeroByte                  bool   // retry until the signature ends in a zero byte
	Timestamp                      []byte // the fifth element (v5)
	ExtensionCount                 int
	Critical                       bool   // mark the extensions critical
	Info                           []byte // replaces eSealInfo if set
	Forge                          bool   // sign the wrong bytes
}

// Make returns the seal's DER.
func (s Seal) Make(t T) []byte {
	t.Helper()
	if s.Info == nil {
		extension := der.Sequence(der.OID(1, 2, 3), der.If(s.Critical, der.True()), der.OctetString([]byte{1}))
		s.Info = ofdbuild.SealInfo{
			Version:     s.Version,
			ID:          s.ID,
			Name:        cmp.Or(s.Name, "测试专用章"),
			Signers:     s.Signers,
			ListDigests: s.ListDigests,
			CreatedAt:   cmp.Or(s.CreatedAt, NotBefore),
			NotBefore:   cmp.Or(s.NotBefore, NotBefore),
			NotAfter:    cmp.Or(s.NotAfter, NotAfter),
			Extensions:  slices.Repeat([][]byte{extension}, s.ExtensionCount),
			Picture:     s.Picture,
		}.DER()
	}

	maker := der.OctetString(s.Maker.Certificate.Raw)
	algorithm := der.OID(ofdbuild.SM2WithSM3...)
	message := s.Info
	if s.Version == 1 {
		message = der.Sequence(s.Info, maker, algorithm)
	}

	if s.Forge {
		message = append([]byte("other "), message...)
	}

	signature := s.BitEncoding.encode(sign(t, s.Maker, message, s.RawSignature, s.EndInZeroByte))
	if s.Version == 1 {
		return der.Sequence(s.Info, der.Sequence(maker, algorithm, signature))
	}

	return der.Sequence(s.Info, maker, algorithm, signature, s.BitEncoding.encodeTimestamp(s.Timestamp))
}

func sign(t T, signer Identity, message []byte, raw, endInZeroByte bool) []byte {
	t.Helper()
	signFunc := signer.Key.Sign
	if raw {
		signFunc = signer.Key.SignRaw
	}

	for {
		signature, err := signFunc(message)
		requireNoError(t, err)
		if !endInZeroByte || signature[len(signature)-1] == 0 {
			return signature
		}
	}
}
