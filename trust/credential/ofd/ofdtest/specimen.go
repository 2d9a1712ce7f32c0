package ofdtest

import "github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"

// Specimen returns specimen.Document(metadata...) with a's seal on its page, signed at the time Signed.
func (a *Authority) Specimen(t T, metadata ...string) Files {
	t.Helper()
	picture, err := specimen.Seal("示例市行政审批局")
	check(t, err)
	signing := a.signing(t, func(s *Seal, _ *Value) { s.Picture = picture })
	signing.Stamps = []string{specimen.Stamp}
	return Files(specimen.Document(metadata...)).Sign(t, signing)
}
