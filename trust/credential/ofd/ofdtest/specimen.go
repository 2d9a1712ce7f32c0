package ofdtest

import "github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"

// Specimen returns specimen.Document(metadata...) with a's seal on its page, signed at SignedAt.
func (a *Authority) Specimen(t T, metadata ...string) Files {
	t.Helper()
	picture, err := specimen.Seal("示例市行政审批局")
	requireNoError(t, err)
	opts := a.signOptions(t, func(s *Seal, _ *Value) { s.Picture = picture })
	opts.Stamps = []string{specimen.StampAnnot}
	return Files(specimen.Document(metadata...)).Sign(t, opts)
}
