package ofd_test

import (
	"bytes"
	stdasn1 "encoding/asn1"
	"slices"
	"testing"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const (
	page = "/Doc_0/Pages/Page_0/Content.xml"
	day  = trust.Time(86400)
)

func versionOf(form string) int {
	return map[string]int{ofdtest.FormV1: 1, ofdtest.FormV4: 4, ofdtest.FormV5: 5}[form]
}

// value returns a good signed value of a form, with a good seal where the form has one.
func value(t testing.TB, a *ofdtest.Authority, form string) ofdtest.Value {
	v := ofdtest.Value{Form: form, Signer: a.Signer}
	if n := versionOf(form); n != 0 {
		v.Seal = ofdtest.Seal{Version: n, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	}

	return v
}

func trusting(a *ofdtest.Authority) sealcheck.TrustOptions {
	underCA := func(k credential.KeyUse) (credential.KeyStatus, string) {
		if !k.Certificate.VerifiesUnder(a.CA.Certificate) {
			return credential.KeyUndecided, "another CA"
		}

		return ofdtest.AcceptWhileInForce(k)
	}

	return sealcheck.TrustOptions{
		Now:              ofdtest.Now,
		MaxClockSkew:     60,
		JudgeKey:         underCA,
		CandidateSigners: []*certs.Certificate{a.Signer.Certificate},
	}
}

func verify(t testing.TB, file []byte, trust sealcheck.TrustOptions) *ofd.Report {
	t.Helper()
	p, err := ofd.Open(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	r, err := p.Verify(trust)
	if err != nil {
		t.Fatal(err)
	}

	return r
}

// TestFormsPass signs one document in every form that is accepted.
func TestFormsPass(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	sealed := func(seal ofdtest.Seal, v ofdtest.Value) ofdtest.Value {
		seal.Maker = a.Maker
		seal.Signers = [][]byte{a.Signer.Certificate.Raw}
		seal.Version = versionOf(v.Form)
		v.Seal = seal.Make(t)
		v.Signer = a.Signer
		return v
	}

	other := a.Issue(t, certs.Template{CommonName: "other", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter})
	many := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{other.Certificate.Raw, a.Signer.Certificate.Raw}}
	message := func(v ofdtest.Value) ofdtest.Value {
		v.Form = ofdtest.FormMessage
		v.Signer = a.Signer
		return v
	}

	for _, c := range []struct {
		name   string
		s      ofdtest.SignOptions
		form   string
		defect string
	}{
		{name: "v1", form: "v1", s: ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV1)}},
		{name: "v4", form: "v4", s: ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4)}},
		{name: "v5", form: "v5", s: ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV5)}},
		{
			name:   "v1 text time",
			form:   "v1",
			defect: "time-as-text",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV1, TimeText: "2025-01-01T00:00:00.377"}),
			},
		},
		{
			name: "v1 extensions",
			form: "v1",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{ExtensionCount: 2}, ofdtest.Value{Form: ofdtest.FormV1}),
			},
		},
		{
			name:   "v4 raw signature",
			form:   "v4",
			defect: "raw-signature",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, RawSignature: true}),
			},
		},
		{
			name:   "v4 raw seal",
			form:   "v4",
			defect: "seal: raw-signature",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{RawSignature: true}, ofdtest.Value{Form: ofdtest.FormV4}),
			},
		},
		{
			name: "v4 digests",
			form: "v4",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{ListDigests: true}, ofdtest.Value{Form: ofdtest.FormV4}),
			},
		},
		{
			name: "v4 several signers",
			form: "v4",
			s:    ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: many.Make(t)}},
		},
		{
			name: "v4 with a v1 seal",
			form: "v4",
			s: ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: value(t, a, ofdtest.FormV1).Seal},
			},
		},
		{
			name:   "v4 timestamp",
			form:   "v4",
			defect: "time-stamp-unproved",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, Timestamp: []byte{1, 2, 3}}),
			},
		},
		{
			name:   "v5 seal timestamp",
			form:   "v5",
			defect: "seal: time-stamp-unproved",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{Timestamp: []byte{1, 2, 3}}, ofdtest.Value{Form: ofdtest.FormV5}),
			},
		},
		{
			name:   "algorithm typo",
			form:   "v4",
			defect: "algorithm-typo",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{}, ofdtest.Value{
					Form:      ofdtest.FormV4,
					Algorithm: stdasn1.ObjectIdentifier{1, 2, 156, 10197, 501},
				}),
			},
		},
		{
			name: "seal file",
			form: "v4",
			s:    ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), SealFile: bytes.Clone},
		},
		{
			name: "CheckMethod SM3",
			form: "v4",
			s:    ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), CheckMethod: "SM3"},
		},
		{
			name: "relative references",
			form: "v4",
			s: ofdtest.SignOptions{
				Value:           value(t, a, ofdtest.FormV4),
				FormatReference: func(n string) string { return n },
			},
		},
		{
			name: "local time",
			form: "v4",
			s:    ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), DateTime: "2025-01-01 00:00:07"},
		},
		{
			name: "local time labelled Z",
			form: "v4",
			s:    ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), DateTime: "20250101000001.763Z"},
		},
		{
			name:   "another time",
			form:   "v4",
			defect: "the document's signing time and the signed time differ",
			s:      ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4), DateTime: "2025-01-03 00:00:07"},
		},
		{
			name:   "another property",
			form:   "v4",
			defect: "propertyInfo does not name the Signature.xml",
			s: ofdtest.SignOptions{
				Value: sealed(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, Property: "/elsewhere"}),
			},
		},
		{name: "message detached", form: "message", s: ofdtest.SignOptions{Value: message(ofdtest.Value{})}},
		{
			name: "message attributes",
			form: "message",
			s:    ofdtest.SignOptions{Value: message(ofdtest.Value{WithAttributes: true})},
		},
		{
			name: "message attributes out of order",
			form: "message",
			s:    ofdtest.SignOptions{Value: message(ofdtest.Value{WithAttributes: true, UnsortedAttributes: true})},
		},
		{
			name: "message attached",
			form: "message",
			s:    ofdtest.SignOptions{Value: message(ofdtest.Value{AttachContent: true, WithAttributes: true})},
		},
		{
			name:   "message of a digest, raw",
			form:   "message",
			defect: "raw-signature",
			s:      ofdtest.SignOptions{Value: message(ofdtest.Value{AttachDigest: true, RawSignature: true})},
		},
		{
			name: "message without a certificate",
			form: "message",
			s:    ofdtest.SignOptions{Value: message(ofdtest.Value{NoCertificate: true})},
		},
		{name: "bare", form: "bare", s: ofdtest.SignOptions{Value: value(t, a, ofdtest.FormBare)}},
		{
			name:   "bare raw",
			form:   "bare",
			defect: "raw-signature",
			s: ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormBare, Signer: a.Signer, RawSignature: true},
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := verify(t, ofdtest.Document("ZZBH", "1").Sign(t, c.s).Zip(t), trusting(a))
			s := &r.Signatures[0]
			if r.Outcome() != sealcheck.Passed || s.Form != c.form || !r.MetadataCovered || len(s.UncoveredFiles) > 0 {
				t.Errorf("Verify = %v, form %s, metadata covered %v, uncovered %v; want passed, %s; checks %v",
					r.Outcome(), s.Form, r.MetadataCovered, s.UncoveredFiles, c.form, s.Checks)
			}

			if (c.defect != "" && !slices.Contains(s.Defects, c.defect)) || (c.defect == "" && len(s.Defects) > 0) {
				t.Errorf("defects %v, want %q", s.Defects, c.defect)
			}
		})
	}
}

// TestFlow introduces one fault at a time and checks that the right step reports it.
func TestFlow(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	stranger := ofdtest.NewAuthority(t, "")
	signer := [][]byte{a.Signer.Certificate.Raw}
	v4 := value(t, a, ofdtest.FormV4)
	with := func(f func(*ofdtest.Value)) ofdtest.SignOptions {
		v := v4
		f(&v)
		return ofdtest.SignOptions{Value: v}
	}

	seal := func(s ofdtest.Seal) ofdtest.SignOptions {
		s.Version = 4
		if s.Maker.Certificate == nil {
			s.Maker = a.Maker
		}

		if s.Signers == nil {
			s.Signers = signer
		}

		return with(func(v *ofdtest.Value) { v.Seal = s.Make(t) })
	}

	// standing gives one key of the document a standing, if it is asked about the right time.
	standing := func(of ofdtest.Identity, at trust.Time, is credential.KeyStatus) func(*sealcheck.TrustOptions) {
		return func(tr *sealcheck.TrustOptions) {
			tr.JudgeKey = func(k credential.KeyUse) (credential.KeyStatus, string) {
				if k.Certificate.Digest() == of.Certificate.Digest() && k.UsedAt == at {
					return is, ""
				}

				return credential.KeyGood, ""
			}
		}
	}

	for _, c := range []struct {
		name  string
		s     ofdtest.SignOptions
		after func(ofdtest.Files) ofdtest.Files
		trust func(*sealcheck.TrustOptions)
		step  sealcheck.Step
		want  sealcheck.Outcome
		code  sealcheck.Code
	}{
		{
			name:  "page altered",
			s:     with(nothing),
			after: edit("Doc_0/Pages/Page_0/Content.xml"),
			step:  sealcheck.StepReferences,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeAltered,
		},
		{
			name:  "entry file altered",
			s:     with(nothing),
			after: edit("OFD.xml"),
			step:  sealcheck.StepReferences,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeAltered,
		},
		{
			name:  "Signature.xml altered",
			s:     with(nothing),
			after: edit("Doc_0/Signs/Sign_0/Signature.xml"),
			step:  sealcheck.StepContent,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeContentDiffers,
		},
		{
			name: "reference to nothing",
			s:    ofdtest.SignOptions{Value: v4, ExtraReferences: []string{"/Doc_0/nothing.xml"}},
			step: sealcheck.StepReferences,
			want: sealcheck.Failed,
			code: sealcheck.CodeReferenceMissing,
		},
		{
			name: "reference out of the package",
			s:    ofdtest.SignOptions{Value: v4, ExtraReferences: []string{"../../../../etc/passwd"}},
			step: sealcheck.StepReferences,
			want: sealcheck.Failed,
			code: sealcheck.CodeReferenceMissing,
		},
		{
			name: "no reference",
			s:    ofdtest.SignOptions{Value: v4, ShouldCover: func(string) bool { return false }},
			step: sealcheck.StepReferences,
			want: sealcheck.Failed,
			code: sealcheck.CodeNoReferences,
		},
		{
			name: "page not covered",
			s:    ofdtest.SignOptions{Value: v4, ShouldCover: func(n string) bool { return n == "OFD.xml" }},
			step: sealcheck.StepCoverage,
			want: sealcheck.Unknown,
			code: sealcheck.CodePartiallyCovered,
		},
		{
			name:  "file added",
			s:     with(nothing),
			after: func(f ofdtest.Files) ofdtest.Files { return f.WithFile("Doc_0/Res/new.png", []byte("x")) },
			step:  sealcheck.StepCoverage,
			want:  sealcheck.Unknown,
			code:  sealcheck.CodePartiallyCovered,
		},
		{
			name: "vendor file beside the signature",
			s:    with(nothing),
			after: func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Signs/Sign_0/signFilePaths.dat", []byte("x"))
			},
			step: sealcheck.StepCoverage,
			want: sealcheck.Passed,
		},
		{
			name: "SHA-256 references under SM2",
			s:    ofdtest.SignOptions{Value: v4, CheckMethod: "SHA-256"},
			step: sealcheck.StepReferences,
			want: sealcheck.Unknown,
			code: sealcheck.CodeCheckMethodUnsupported,
		},
		{
			name: "MD5 check method",
			s:    ofdtest.SignOptions{Value: v4, CheckMethod: "MD5"},
			step: sealcheck.StepReferences,
			want: sealcheck.Unknown,
			code: sealcheck.CodeCheckMethodWeak,
		},
		{
			name: "other data hash",
			s:    with(func(v *ofdtest.Value) { v.DataHash = make([]byte, 32) }),
			step: sealcheck.StepContent,
			want: sealcheck.Failed,
			code: sealcheck.CodeContentDiffers,
		},
		{
			name: "short data hash",
			s:    with(func(v *ofdtest.Value) { v.DataHash = []byte{} }),
			step: sealcheck.StepContent,
			want: sealcheck.Failed,
			code: sealcheck.CodeContentDiffers,
		},
		{
			name: "RSA algorithm named",
			s:    with(func(v *ofdtest.Value) { v.Algorithm = stdasn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 11} }),
			step: sealcheck.StepSignature,
			want: sealcheck.Unknown,
			code: sealcheck.CodeAlgorithmUnsupported,
		},
		{
			name: "another key signed",
			s:    with(func(v *ofdtest.Value) { v.Signer.Key = stranger.Signer.Key }),
			step: sealcheck.StepSignature,
			want: sealcheck.Failed,
			code: sealcheck.CodeSignatureInvalid,
		},
		{
			name: "signed in the future",
			s:    with(func(v *ofdtest.Value) { v.Time = ofdtest.Now + day }),
			step: sealcheck.StepTime,
			want: sealcheck.Failed,
			code: sealcheck.CodeTimeFuture,
		},
		{
			name:  "signer barred",
			s:     with(nothing),
			trust: standing(a.Signer, ofdtest.SignedAt, credential.KeyBarred),
			step:  sealcheck.StepSigner,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeKeyBarred,
		},
		{
			name:  "signer lapsed",
			s:     with(nothing),
			trust: standing(a.Signer, ofdtest.SignedAt, credential.KeyLapsed),
			step:  sealcheck.StepSigner,
			want:  sealcheck.Unknown,
			code:  sealcheck.CodeKeyLapsed,
		},
		{
			name:  "maker barred",
			s:     seal(ofdtest.Seal{CreatedAt: ofdtest.NotBefore + day}),
			trust: standing(a.Maker, ofdtest.NotBefore+day, credential.KeyBarred),
			step:  sealcheck.StepSealMaker,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeKeyBarred,
		},
		{
			name:  "nobody judges keys",
			s:     with(nothing),
			trust: func(tr *sealcheck.TrustOptions) { tr.JudgeKey = nil },
			step:  sealcheck.StepSigner,
			want:  sealcheck.Unknown,
			code:  sealcheck.CodeKeyUndecided,
		},
		{
			name: "seal forged",
			s:    seal(ofdtest.Seal{Forge: true}),
			step: sealcheck.StepSealMaker,
			want: sealcheck.Failed,
			code: sealcheck.CodeMakerSignatureInvalid,
		},
		{
			name: "seal dated before its maker",
			s:    seal(ofdtest.Seal{CreatedAt: ofdtest.NotBefore - day}),
			step: sealcheck.StepSealMaker,
			want: sealcheck.Passed,
		},
		{
			name: "seal not yet valid",
			s:    seal(ofdtest.Seal{NotBefore: ofdtest.SignedAt + credential.TimeZoneSkew + 1}),
			step: sealcheck.StepSealTime,
			want: sealcheck.Failed,
			code: sealcheck.CodeSealNotInForce,
		},
		{
			name: "seal ended before",
			s:    seal(ofdtest.Seal{NotAfter: ofdtest.SignedAt - credential.TimeZoneSkew - 1}),
			step: sealcheck.StepSealTime,
			want: sealcheck.Failed,
			code: sealcheck.CodeSealNotInForce,
		},
		{
			name: "seal begins within the error of a time zone",
			s:    seal(ofdtest.Seal{NotBefore: ofdtest.SignedAt + credential.TimeZoneSkew}),
			step: sealcheck.StepSealTime,
			want: sealcheck.Unknown,
			code: sealcheck.CodeTimeZoneUnclear,
		},
		{
			name: "seal ended since",
			s:    seal(ofdtest.Seal{NotAfter: ofdtest.SignedAt}),
			step: sealcheck.StepSealTime,
			want: sealcheck.Passed,
			code: sealcheck.CodeSealExpiredSince,
		},
		{
			name: "signer not in the seal",
			s:    seal(ofdtest.Seal{Signers: [][]byte{stranger.Signer.Certificate.Raw}}),
			step: sealcheck.StepSealSigner,
			want: sealcheck.Failed,
			code: sealcheck.CodeSignerNotListed,
		},
		{
			name: "critical extension",
			s:    seal(ofdtest.Seal{ExtensionCount: 1, Critical: true}),
			step: sealcheck.StepStructure,
			want: sealcheck.Unknown,
			code: sealcheck.CodeUnsupported,
		},
		{
			name: "seal lists nobody",
			s:    seal(ofdtest.Seal{Signers: [][]byte{}}),
			step: sealcheck.StepSealSigner,
			want: sealcheck.Failed,
			code: sealcheck.CodeSignerNotListed,
		},
		{
			name: "other seal file",
			s:    ofdtest.SignOptions{Value: v4, SealFile: func(s []byte) []byte { return s[1:] }},
			step: sealcheck.StepSealFile,
			want: sealcheck.Failed,
			code: sealcheck.CodeSealFileDiffers,
		},
		{
			name: "bare by nobody known",
			s:    ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormBare, Signer: stranger.Signer}},
			step: sealcheck.StepSigner,
			want: sealcheck.Unknown,
			code: sealcheck.CodeSignerUnknown,
		},
		{
			name: "message over other content",
			s: ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer, WithAttributes: true},
			},
			after: edit("Doc_0/Signs/Sign_0/Signature.xml"),
			step:  sealcheck.StepContent,
			want:  sealcheck.Failed,
			code:  sealcheck.CodeContentDiffers,
		},
		{
			name: "builds on nothing",
			s:    ofdtest.SignOptions{Value: v4, RelativeID: "s9"},
			step: sealcheck.StepBase,
			want: sealcheck.Failed,
			code: sealcheck.CodeBaseNotGood,
		},
		{
			name: "value truncated",
			s:    ofdtest.SignOptions{Value: v4, ModifyValue: func(v []byte) []byte { return v[:len(v)-1] }},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
		{
			name: "value longer",
			s:    ofdtest.SignOptions{Value: v4, ModifyValue: func(v []byte) []byte { return append(v, 0) }},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
		{
			name: "value empty",
			s:    ofdtest.SignOptions{Value: v4, ModifyValue: func([]byte) []byte { return nil }},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
		{
			name: "two lists of references",
			s: ofdtest.SignOptions{
				Value:     v4,
				ModifyXML: replace("</ofd:References>", `</ofd:References><ofd:References CheckMethod="SM3"/>`),
			},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
		{
			name: "two signed values",
			s: ofdtest.SignOptions{
				Value:     v4,
				ModifyXML: replace("</ofd:Signature>", `<ofd:SignedValue>x</ofd:SignedValue></ofd:Signature>`),
			},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := ofdtest.Document().Sign(t, c.s)
			if c.after != nil {
				files = c.after(files)
			}

			tr := trusting(a)
			if c.trust != nil {
				c.trust(&tr)
			}

			r := verify(t, files.Zip(t), tr)
			s := &r.Signatures[0]
			got, checked := s.StepOutcome(c.step)
			if !checked || got != c.want || (c.code != "" && !s.HasCode(c.code)) {
				t.Errorf("step %s = %v (checked %v), want %v with %q; checks %v",
					c.step, got, checked, c.want, c.code, s.Checks)
			}

			if c.want != sealcheck.Passed && r.Outcome() == sealcheck.Passed {
				t.Error("Outcome() = passed")
			}
		})
	}
}

// A v1 signature may contain a timestamp as its time, which is used but reported as unproved. If
// it is unreadable, the XML time applies.
func TestTimestampInV1(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	info := func(b *cryptobyte.Builder) {
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1Int64(1)
			b.AddASN1ObjectIdentifier(stdasn1.ObjectIdentifier{1, 2, 3})
			b.AddASN1(asn1.SEQUENCE, func(*cryptobyte.Builder) {})
			b.AddASN1Int64(7)
			b.AddASN1GeneralizedTime((ofdtest.SignedAt + 7).Std())
		})
	}

	var b cryptobyte.Builder
	info(&b)
	token := ofdtest.Value{
		Form:           ofdtest.FormMessage,
		Signer:         a.Signer,
		WithAttributes: true,
		AttachContent:  true,
	}.Make(t, b.BytesOrPanic())
	var response cryptobyte.Builder // TimeStampResp around it
	response.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) { b.AddASN1Int64(0) })
		b.AddBytes(token)
	})

	for name, c := range map[string]struct {
		token  []byte
		want   trust.Time
		source string
	}{
		"a token":          {token, ofdtest.SignedAt + 7, "signature"},
		"a response":       {response.BytesOrPanic(), ofdtest.SignedAt + 7, "signature"},
		"another SEQUENCE": {[]byte{0x30, 3, 2, 1, 1}, ofdtest.SignedAt, "document"},
	} {
		v := value(t, a, ofdtest.FormV1)
		v.TimeText = string(c.token)
		s := &verify(t, ofdtest.Document().Sign(t, ofdtest.SignOptions{Value: v}).Zip(t), trusting(a)).Signatures[0]
		if s.SigningTime != c.want ||
			s.TimeSource != c.source ||
			!slices.Contains(s.Defects, "time-stamp-unproved") ||
			s.Outcome() != sealcheck.Passed {
			t.Errorf("%s: signing time %v from %q, defects %v, %v; want %v from %q, unproved, passed",
				name, s.SigningTime, s.TimeSource, s.Defects, s.Outcome(), c.want, c.source)
		}
	}
}

func nothing(*ofdtest.Value) {}

// edit changes one byte of text in a file, so that it stays well-formed.
func edit(name string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files {
		return f.WithFile(name, append(bytes.Clone(f.Data(name)), ' '))
	}
}

func replace(old, with string) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(with), 1) }
}

// Each signature is checked separately, and later additions are distinguished from tampering.
func TestSeveralSignatures(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	s := ofdtest.SignOptions{Value: value(t, a, ofdtest.FormV4)}
	// The list of signatures too.
	all := ofdtest.SignOptions{Value: s.Value, ShouldCover: func(string) bool { return true }}
	outcomes := func(f ofdtest.Files) (r *ofd.Report, got []sealcheck.Outcome) {
		r = verify(t, f.Zip(t), trusting(a))
		for i := range r.Signatures {
			got = append(got, r.Signatures[i].Outcome())
		}

		return r, got
	}

	_, got := outcomes(ofdtest.Document().Sign(t, s).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Passed, sealcheck.Passed}) {
		t.Errorf("two signatures: %v, want both passed", got)
	}

	r, got := outcomes(ofdtest.Document().Sign(t, all).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Unknown, sealcheck.Passed}) ||
		!r.Signatures[0].HasCode(sealcheck.CodeAppendedAfterSigning) {
		t.Errorf("the first over the list of signatures: %v %v, want unknown as appended, passed",
			got, r.Signatures[0].Checks)
	}

	r, got = outcomes(edit("Doc_0/Signs/Signatures.xml")(ofdtest.Document().Sign(t, all)))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Failed}) || !r.Signatures[0].HasCode(sealcheck.CodeAltered) {
		t.Errorf("the list changed without a later signature: %v, want failed as altered", got)
	}

	r, got = outcomes(edit("Doc_0/Pages/Page_0/Content.xml")(ofdtest.Document().Sign(t, all)).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Failed, sealcheck.Passed}) ||
		!r.Signatures[0].HasCode(sealcheck.CodeAltered) {
		t.Errorf("a page changed between: %v, want failed as altered, passed", got)
	}

	r, got = outcomes(ofdtest.Document().Sign(t, s).WithFile("Doc_0/Annots/a.xml", []byte("<a/>")).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Unknown, sealcheck.Passed}) ||
		!r.Signatures[0].HasCode(sealcheck.CodeAppendedAfterSigning) {
		t.Errorf("a file added between: %v, want unknown as appended, passed", got)
	}

	based := s
	based.RelativeID = "s1"
	_, got = outcomes(ofdtest.Document().Sign(t, s).Sign(t, based))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Passed, sealcheck.Passed}) {
		t.Errorf("one that builds on the first: %v, want both passed", got)
	}
}

// A package without signatures does not pass.
func TestUnsigned(t *testing.T) {
	r := verify(t, ofdtest.Document().Zip(t), sealcheck.TrustOptions{})
	if len(r.Signatures) != 0 || r.Outcome() == sealcheck.Passed {
		t.Errorf("Verify = %d signatures, %v; want none, not passed", len(r.Signatures), r.Outcome())
	}

	r = verify(t, ofdtest.Document().WithFile("OFDEntries.xml", []byte("<a/>")).Zip(t), sealcheck.TrustOptions{})
	if r.UnsupportedFeature == "" {
		t.Error("the integrity protocol of GM/T 0099 is not reported")
	}
}

func TestMetadata(t *testing.T) {
	const id = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U"
	read := func(pairs ...string) *ofd.Metadata {
		return verify(t, ofdtest.Document(pairs...).Zip(t), sealcheck.TrustOptions{}).Metadata
	}

	for _, names := range [][]string{
		{"证照标识", "证照颁发日期", "有效期截止日期"},
		{"CertificateIdentifier", "CertificateIssuedDate", "CertificateExpiringDate"},
		{"zzbs", " ZZBFRQ ", "ZZYXQJZRQ:"},
	} {
		m := read(names[0], id, names[1], "2024-03-01", names[2], "20270228")
		if m == nil ||
			m.TypeCode != "11100000000013338W011" ||
			m.AuthorityCode != "11430000006122244L" ||
			len(m.Defects) > 0 ||
			m.IssuedAt.String() != "2024-02-29T16:00:00Z" ||
			m.ExpiresAt.String() != "2027-02-28T15:59:59Z" {
			t.Errorf("metadata under %v = %+v", names, m)
		}
	}

	for _, c := range []struct {
		pairs  []string
		defect string
	}{
		{[]string{"ZZBS", id[:len(id)-1] + "V"}, "identifier: wrong-check-character"},
		{[]string{"ZZBS", id, "ZZLXDM", "11100000000013338W012"}, "metadata-contradiction: type"},
		{[]string{"ZZBS", id, "ZZBFJGDM", "11100000000013127D"}, "metadata-contradiction: authority"},
		{[]string{"ZZBS", id, "证照标识", id[:len(id)-1]}, "metadata-contradiction: identifier"},
		{[]string{"ZZBFRQ", "二〇二四年"}, "unreadable: issued"},
		{[]string{"ZZYXQJZRQ", "soon"}, "metadata-unreadable: until"},
		{[]string{"ZZYXQJZRQ", "2024-13-01"}, "metadata-unreadable: until"},
	} {
		if m := read(c.pairs...); m == nil || !slices.Contains(m.Defects, c.defect) {
			t.Errorf("metadata of %d lines = %+v, want the defect %q", len(c.pairs)/2, m, c.defect)
		}
	}

	for text, want := range map[string]string{
		"2027-02-28":                "2027-02-28T15:59:59Z",
		"2027/2/28":                 "2027-02-28T15:59:59Z",
		"2027年02月28日":               "2027-02-28T15:59:59Z",
		"2027.02.28":                "2027-02-28T15:59:59Z",
		"2027-02-28 00:00:00":       "2027-02-28T15:59:59Z",
		"2027-02-28T00:00:00.0":     "2027-02-28T15:59:59Z",
		"2027-02-28T00:00:00+08:00": "2027-02-28T15:59:59Z",
	} {
		if m := read("certificate_expiring_date", text); m == nil || m.ExpiresAt.String() != want ||
			len(m.Defects) > 0 {
			t.Errorf("an expiry of %s = %+v, want %s", text, m, want)
		}
	}

	const region = "1.2.156.3005.2.11100000MB03271699022.340100.000000016.001.9"
	for _, c := range []struct {
		what            string
		pairs           []string
		kind, authority string
	}{
		{"a region in place of the issuer", []string{"ZZBS", region}, "11100000MB03271699022", "340100"},
		{
			"the same, and the issuer's own code",
			[]string{"ZZBS", region, "ZZBFJGDM", "11430000006122244L"},
			"11100000MB03271699022",
			"11430000006122244L",
		},
		{
			"a mistyped code beside a sound one",
			[]string{"ZZBS", id, "ZZBFJGDM", "11430000006122244X"},
			"11100000000013338W011",
			"11430000006122244L",
		},
		{"a local type code", []string{"ZZBS", id, "ZZLXDM", "0102"}, "11100000000013338W011", "11430000006122244L"},
		{
			"a wrong check character",
			[]string{"ZZBS", id[:len(id)-1] + "V"},
			"11100000000013338W011",
			"11430000006122244L",
		},
		{
			"the type's name",
			[]string{"ZZBS", id, "CertificateType", "安管人员考核合格证"},
			"11100000000013338W011",
			"11430000006122244L",
		},
	} {
		m := read(c.pairs...)
		if m == nil || m.TypeCode != c.kind || m.AuthorityCode != c.authority || m.HasFatalDefect() {
			t.Errorf("%s: metadata = %+v, want type %s of %s", c.what, m, c.kind, c.authority)
		}
	}

	for date, null := range map[string]bool{
		"0001-01-01":                true,
		"18991230":                  true,
		"1900年1月1日":                 true,
		"1970-01-01T08:00:00+08:00": true,
		"0000-00-00 00:00:00":       true,
		"NULL":                      true,
		"19700101080000":            true,
		"1970-01-10":                false,
		"1970-11-01":                false,
		"1965-01-01":                false,
	} {
		if m := read("有效期截止日期", date); (m.ExpiresAt == 0) != null || len(m.Defects) > 0 {
			t.Errorf("expiry %s = %+v, want no date: %v", date, m, null)
		}
	}

	if m := read("加注件有效期截止时间", "2026-01-01"); m.CopyExpiresAt == 0 {
		t.Errorf("加注件有效期截止时间 = %+v, want the expiry of the copy", m)
	}

	if m := read("有效期截止日期", "长期"); m == nil || m.ExpiresAt != 0 || len(m.Defects) > 0 {
		t.Errorf("an expiry 长期 = %+v, want none", m)
	}

	side := ofdtest.Document().WithFile("Doc_0/CuslomDatas.xml",
		[]byte(`<CuslomDatas><CuslomData Name="ZZBS">`+id+`</CuslomData></CuslomDatas>`))
	m := verify(t, side.Zip(t), sealcheck.TrustOptions{}).Metadata
	if m == nil || m.File != "/Doc_0/CuslomDatas.xml" || m.Identifier != id {
		t.Errorf("metadata in a file of its own, with the misspelt names = %+v", m)
	}

	if m := read(); m != nil {
		t.Errorf("no metadata = %+v, want nil", m)
	}
}
