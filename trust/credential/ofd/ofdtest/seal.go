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
	Version  int    // 1, 4 or 5
	ID, Name string // default: seal-1, 测试专用章
	Maker    Holder
	Signers  [][]byte // DER
	Digests  bool     // list the signers' digests in place of their certificates (v4, v5)
	Picture  ofdbuild.Picture

	Created, From, Until trust.Time // zero: Begin, Begin, End
	Raw                  bool       // maker's signature as r ‖ s
	Bits                 Bits
	ZeroEnd              bool   // retry until the signature ends in a zero byte
	TimeStamp            []byte // the fifth element (v5)
	Extensions           int
	Critical             bool   // mark the extensions critical
	Info                 []byte // replaces eSealInfo if set
	Forge                bool   // sign the wrong bytes
}

// Make returns the seal's DER.
func (s Seal) Make(t T) []byte {
	t.Helper()
	if s.Info == nil {
		extension := der.Sequence(der.OID(1, 2, 3), der.If(s.Critical, der.True()), der.Octets([]byte{1}))
		s.Info = ofdbuild.SealInfo{
			Version:     s.Version,
			ID:          s.ID,
			Name:        cmp.Or(s.Name, "测试专用章"),
			Signers:     s.Signers,
			ListDigests: s.Digests,
			CreatedAt:   cmp.Or(s.Created, Begin),
			NotBefore:   cmp.Or(s.From, Begin),
			NotAfter:    cmp.Or(s.Until, End),
			Extensions:  slices.Repeat([][]byte{extension}, s.Extensions),
			Picture:     s.Picture,
		}.DER()
	}

	maker := der.Octets(s.Maker.Certificate.Raw)
	algorithm := der.OID(ofdbuild.SM2WithSM3...)
	message := s.Info
	if s.Version == 1 {
		message = der.Sequence(s.Info, maker, algorithm)
	}

	if s.Forge {
		message = append([]byte("other "), message...)
	}

	signature := s.Bits.encode(sign(t, s.Maker, message, s.Raw, s.ZeroEnd))
	if s.Version == 1 {
		return der.Sequence(s.Info, der.Sequence(maker, algorithm, signature))
	}

	return der.Sequence(s.Info, maker, algorithm, signature, s.Bits.timeStamp(s.TimeStamp))
}

func sign(t T, by Holder, message []byte, raw, zeroEnd bool) []byte {
	t.Helper()
	f := by.Key.Sign
	if raw {
		f = by.Key.SignRaw
	}

	for {
		signature, err := f(message)
		check(t, err)
		if !zeroEnd || signature[len(signature)-1] == 0 {
			return signature
		}
	}
}
