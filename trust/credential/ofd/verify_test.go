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
	pagePath = "/Doc_0/Pages/Page_0/Content.xml"
	day      = trust.Time(86400)
)

func sealVersionOf(form string) int {
	return map[string]int{ofdtest.FormV1: 1, ofdtest.FormV4: 4, ofdtest.FormV5: 5}[form]
}

// newSignedValue returns a good signed value of a form, with a good seal where the form has one.
func newSignedValue(t testing.TB, a *ofdtest.Authority, form string) ofdtest.Value {
	v := ofdtest.Value{Form: form, Signer: a.Signer}
	if n := sealVersionOf(form); n != 0 {
		v.Seal = ofdtest.Seal{Version: n, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	}

	return v
}

func trustOnly(a *ofdtest.Authority) sealcheck.TrustOptions {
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

func mustVerify(t testing.TB, file []byte, trust sealcheck.TrustOptions) *ofd.Report {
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
	sealedValue := func(seal ofdtest.Seal, v ofdtest.Value) ofdtest.Value {
		seal.Maker = a.Maker
		seal.Signers = [][]byte{a.Signer.Certificate.Raw}
		seal.Version = sealVersionOf(v.Form)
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
		name    string
		signing ofdtest.SignOptions
		form    string
		defect  string
	}{
		{name: "v1", form: "v1", signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV1)}},
		{name: "v4", form: "v4", signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)}},
		{name: "v5", form: "v5", signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV5)}},
		{
			name:   "v1 text time",
			form:   "v1",
			defect: "time-as-text",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{}, ofdtest.Value{
					Form:     ofdtest.FormV1,
					TimeText: "2025-01-01T00:00:00.377",
				}),
			},
		},
		{
			name: "v1 extensions",
			form: "v1",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{ExtensionCount: 2}, ofdtest.Value{Form: ofdtest.FormV1}),
			},
		},
		{
			name:   "v4 raw signature",
			form:   "v4",
			defect: "raw-signature",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, RawSignature: true}),
			},
		},
		{
			name:   "v4 raw seal",
			form:   "v4",
			defect: "seal: raw-signature",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{RawSignature: true}, ofdtest.Value{Form: ofdtest.FormV4}),
			},
		},
		{
			name: "v4 digests",
			form: "v4",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{ListDigests: true}, ofdtest.Value{Form: ofdtest.FormV4}),
			},
		},
		{
			name: "v4 several signers",
			form: "v4",
			signing: ofdtest.SignOptions{Value: ofdtest.Value{
				Form:   ofdtest.FormV4,
				Signer: a.Signer,
				Seal:   many.Make(t),
			}},
		},
		{
			name: "v4 with a v1 seal",
			form: "v4",
			signing: ofdtest.SignOptions{
				Value: ofdtest.Value{
					Form:   ofdtest.FormV4,
					Signer: a.Signer,
					Seal:   newSignedValue(t, a, ofdtest.FormV1).Seal,
				},
			},
		},
		{
			name:   "v4 timestamp",
			form:   "v4",
			defect: "time-stamp-unproved",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, Timestamp: []byte{1, 2, 3}}),
			},
		},
		{
			name:   "v5 seal timestamp",
			form:   "v5",
			defect: "seal: time-stamp-unproved",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{Timestamp: []byte{1, 2, 3}}, ofdtest.Value{Form: ofdtest.FormV5}),
			},
		},
		{
			name:   "algorithm typo",
			form:   "v4",
			defect: "algorithm-typo",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{}, ofdtest.Value{
					Form:      ofdtest.FormV4,
					Algorithm: stdasn1.ObjectIdentifier{1, 2, 156, 10197, 501},
				}),
			},
		},
		{
			name:    "seal file",
			form:    "v4",
			signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4), SealFile: bytes.Clone},
		},
		{
			name:    "CheckMethod SM3",
			form:    "v4",
			signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4), CheckMethod: "SM3"},
		},
		{
			name: "relative references",
			form: "v4",
			signing: ofdtest.SignOptions{
				Value:           newSignedValue(t, a, ofdtest.FormV4),
				FormatReference: func(n string) string { return n },
			},
		},
		{
			name:    "local time",
			form:    "v4",
			signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4), DateTime: "2025-01-01 00:00:07"},
		},
		{
			name:    "local time labelled Z",
			form:    "v4",
			signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4), DateTime: "20250101000001.763Z"},
		},
		{
			name:    "another time",
			form:    "v4",
			defect:  "the document's signing time and the signed time differ",
			signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4), DateTime: "2025-01-03 00:00:07"},
		},
		{
			name:   "another property",
			form:   "v4",
			defect: "propertyInfo does not name the Signature.xml",
			signing: ofdtest.SignOptions{
				Value: sealedValue(ofdtest.Seal{}, ofdtest.Value{Form: ofdtest.FormV4, Property: "/elsewhere"}),
			},
		},
		{name: "message detached", form: "message", signing: ofdtest.SignOptions{Value: message(ofdtest.Value{})}},
		{
			name:    "message attributes",
			form:    "message",
			signing: ofdtest.SignOptions{Value: message(ofdtest.Value{WithAttributes: true})},
		},
		{
			name:    "message attributes out of order",
			form:    "message",
			signing: ofdtest.SignOptions{Value: message(ofdtest.Value{WithAttributes: true, UnsortedAttributes: true})},
		},
		{
			name:    "message attached",
			form:    "message",
			signing: ofdtest.SignOptions{Value: message(ofdtest.Value{AttachContent: true, WithAttributes: true})},
		},
		{
			name:    "message of a digest, raw",
			form:    "message",
			defect:  "raw-signature",
			signing: ofdtest.SignOptions{Value: message(ofdtest.Value{AttachDigest: true, RawSignature: true})},
		},
		{
			name:    "message without a certificate",
			form:    "message",
			signing: ofdtest.SignOptions{Value: message(ofdtest.Value{NoCertificate: true})},
		},
		{name: "bare", form: "bare", signing: ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormBare)}},
		{
			name:   "bare raw",
			form:   "bare",
			defect: "raw-signature",
			signing: ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormBare, Signer: a.Signer, RawSignature: true},
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := mustVerify(t, ofdtest.Document("ZZBH", "1").Sign(t, c.signing).Zip(t), trustOnly(a))
			s := &r.Signatures[0]
			if r.Outcome() != sealcheck.Passed {
				t.Errorf("Outcome() = %v, want passed; checks %v", r.Outcome(), s.Checks)
			}

			if s.Form != c.form {
				t.Errorf("Form = %v, want %v", s.Form, c.form)
			}

			if !r.MetadataCovered {
				t.Error("MetadataCovered = false, want true")
			}

			if len(s.UncoveredFiles) > 0 {
				t.Errorf("UncoveredFiles = %v, want none", s.UncoveredFiles)
			}

			if (c.defect != "" && !slices.Contains(s.Defects, c.defect)) || (c.defect == "" && len(s.Defects) > 0) {
				t.Errorf("defects %v, want %q", s.Defects, c.defect)
			}
		})
	}
}

// Each case introduces one fault into a document with a valid version 4 seal.
func TestEachFaultIsReportedByItsStep(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	stranger := ofdtest.NewAuthority(t, "")
	signer := [][]byte{a.Signer.Certificate.Raw}
	v4 := newSignedValue(t, a, ofdtest.FormV4)
	withValue := func(f func(*ofdtest.Value)) ofdtest.SignOptions {
		v := v4
		f(&v)
		return ofdtest.SignOptions{Value: v}
	}

	withSeal := func(s ofdtest.Seal) ofdtest.SignOptions {
		s.Version = 4
		if s.Maker.Certificate == nil {
			s.Maker = a.Maker
		}

		if s.Signers == nil {
			s.Signers = signer
		}

		return withValue(func(v *ofdtest.Value) { v.Seal = s.Make(t) })
	}

	// withKeyStatus reports the given status for one key at one time. All other uses are good.
	withKeyStatus := func(
		owner ofdtest.Identity,
		at trust.Time,
		status credential.KeyStatus,
	) func(*sealcheck.TrustOptions) {
		return func(trustOpts *sealcheck.TrustOptions) {
			trustOpts.JudgeKey = func(k credential.KeyUse) (credential.KeyStatus, string) {
				if k.Certificate.Digest() == owner.Certificate.Digest() && k.UsedAt == at {
					return status, ""
				}

				return credential.KeyGood, ""
			}
		}
	}

	for _, c := range []struct {
		name         string
		signing      ofdtest.SignOptions
		afterSigning func(ofdtest.Files) ofdtest.Files
		trust        func(*sealcheck.TrustOptions)
		step         sealcheck.Step
		want         sealcheck.Outcome
		code         sealcheck.Code
	}{
		{
			name:         "page altered",
			signing:      withValue(noChange),
			afterSigning: appendSpaceTo("Doc_0/Pages/Page_0/Content.xml"),
			step:         sealcheck.StepReferences,
			want:         sealcheck.Failed,
			code:         sealcheck.CodeAltered,
		},
		{
			name:         "entry file altered",
			signing:      withValue(noChange),
			afterSigning: appendSpaceTo("OFD.xml"),
			step:         sealcheck.StepReferences,
			want:         sealcheck.Failed,
			code:         sealcheck.CodeAltered,
		},
		{
			name:         "Signature.xml altered",
			signing:      withValue(noChange),
			afterSigning: appendSpaceTo("Doc_0/Signs/Sign_0/Signature.xml"),
			step:         sealcheck.StepContent,
			want:         sealcheck.Failed,
			code:         sealcheck.CodeContentDiffers,
		},
		{
			name:    "reference to nothing",
			signing: ofdtest.SignOptions{Value: v4, ExtraReferences: []string{"/Doc_0/nothing.xml"}},
			step:    sealcheck.StepReferences,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeReferenceMissing,
		},
		{
			name:    "reference out of the package",
			signing: ofdtest.SignOptions{Value: v4, ExtraReferences: []string{"../../../../etc/passwd"}},
			step:    sealcheck.StepReferences,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeReferenceMissing,
		},
		{
			name:    "no reference",
			signing: ofdtest.SignOptions{Value: v4, ShouldCover: func(string) bool { return false }},
			step:    sealcheck.StepReferences,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeNoReferences,
		},
		{
			name:    "page not covered",
			signing: ofdtest.SignOptions{Value: v4, ShouldCover: func(n string) bool { return n == "OFD.xml" }},
			step:    sealcheck.StepCoverage,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodePartiallyCovered,
		},
		{
			name:         "file added",
			signing:      withValue(noChange),
			afterSigning: func(f ofdtest.Files) ofdtest.Files { return f.WithFile("Doc_0/Res/new.png", []byte("x")) },
			step:         sealcheck.StepCoverage,
			want:         sealcheck.Unknown,
			code:         sealcheck.CodePartiallyCovered,
		},
		{
			name:    "vendor file beside the signature",
			signing: withValue(noChange),
			afterSigning: func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Signs/Sign_0/signFilePaths.dat", []byte("x"))
			},
			step: sealcheck.StepCoverage,
			want: sealcheck.Passed,
		},
		{
			name:    "SHA-256 references under SM2",
			signing: ofdtest.SignOptions{Value: v4, CheckMethod: "SHA-256"},
			step:    sealcheck.StepReferences,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeCheckMethodUnsupported,
		},
		{
			name:    "MD5 check method",
			signing: ofdtest.SignOptions{Value: v4, CheckMethod: "MD5"},
			step:    sealcheck.StepReferences,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeCheckMethodWeak,
		},
		{
			name:    "other data hash",
			signing: withValue(func(v *ofdtest.Value) { v.DataHash = make([]byte, 32) }),
			step:    sealcheck.StepContent,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeContentDiffers,
		},
		{
			name:    "short data hash",
			signing: withValue(func(v *ofdtest.Value) { v.DataHash = []byte{} }),
			step:    sealcheck.StepContent,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeContentDiffers,
		},
		{
			name: "RSA algorithm named",
			signing: withValue(func(v *ofdtest.Value) {
				v.Algorithm = stdasn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 11}
			}),
			step: sealcheck.StepSignature,
			want: sealcheck.Unknown,
			code: sealcheck.CodeAlgorithmUnsupported,
		},
		{
			name:    "another key signed",
			signing: withValue(func(v *ofdtest.Value) { v.Signer.Key = stranger.Signer.Key }),
			step:    sealcheck.StepSignature,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSignatureInvalid,
		},
		{
			name:    "signed in the future",
			signing: withValue(func(v *ofdtest.Value) { v.Time = ofdtest.Now + day }),
			step:    sealcheck.StepTime,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeTimeFuture,
		},
		{
			name:    "signer barred",
			signing: withValue(noChange),
			trust:   withKeyStatus(a.Signer, ofdtest.SignedAt, credential.KeyBarred),
			step:    sealcheck.StepSigner,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeKeyBarred,
		},
		{
			name:    "signer lapsed",
			signing: withValue(noChange),
			trust:   withKeyStatus(a.Signer, ofdtest.SignedAt, credential.KeyLapsed),
			step:    sealcheck.StepSigner,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeKeyLapsed,
		},
		{
			name:    "maker barred",
			signing: withSeal(ofdtest.Seal{CreatedAt: ofdtest.NotBefore + day}),
			trust:   withKeyStatus(a.Maker, ofdtest.NotBefore+day, credential.KeyBarred),
			step:    sealcheck.StepSealMaker,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeKeyBarred,
		},
		{
			name:    "nobody judges keys",
			signing: withValue(noChange),
			trust:   func(trustOpts *sealcheck.TrustOptions) { trustOpts.JudgeKey = nil },
			step:    sealcheck.StepSigner,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeKeyUndecided,
		},
		{
			name:    "seal forged",
			signing: withSeal(ofdtest.Seal{Forge: true}),
			step:    sealcheck.StepSealMaker,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeMakerSignatureInvalid,
		},
		{
			name:    "seal dated before its maker",
			signing: withSeal(ofdtest.Seal{CreatedAt: ofdtest.NotBefore - day}),
			step:    sealcheck.StepSealMaker,
			want:    sealcheck.Passed,
		},
		{
			name:    "seal not yet valid",
			signing: withSeal(ofdtest.Seal{NotBefore: ofdtest.SignedAt + credential.TimeZoneSkew + 1}),
			step:    sealcheck.StepSealTime,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSealNotInForce,
		},
		{
			name:    "seal ended before",
			signing: withSeal(ofdtest.Seal{NotAfter: ofdtest.SignedAt - credential.TimeZoneSkew - 1}),
			step:    sealcheck.StepSealTime,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSealNotInForce,
		},
		{
			name:    "seal begins within the error of a time zone",
			signing: withSeal(ofdtest.Seal{NotBefore: ofdtest.SignedAt + credential.TimeZoneSkew}),
			step:    sealcheck.StepSealTime,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeTimeZoneUnclear,
		},
		{
			name:    "seal ended since",
			signing: withSeal(ofdtest.Seal{NotAfter: ofdtest.SignedAt}),
			step:    sealcheck.StepSealTime,
			want:    sealcheck.Passed,
			code:    sealcheck.CodeSealExpiredSince,
		},
		{
			name:    "signer not in the seal",
			signing: withSeal(ofdtest.Seal{Signers: [][]byte{stranger.Signer.Certificate.Raw}}),
			step:    sealcheck.StepSealSigner,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSignerNotListed,
		},
		{
			name:    "critical extension",
			signing: withSeal(ofdtest.Seal{ExtensionCount: 1, Critical: true}),
			step:    sealcheck.StepStructure,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeUnsupported,
		},
		{
			name:    "seal lists nobody",
			signing: withSeal(ofdtest.Seal{Signers: [][]byte{}}),
			step:    sealcheck.StepSealSigner,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSignerNotListed,
		},
		{
			name:    "other seal file",
			signing: ofdtest.SignOptions{Value: v4, SealFile: func(s []byte) []byte { return s[1:] }},
			step:    sealcheck.StepSealFile,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeSealFileDiffers,
		},
		{
			name:    "bare by nobody known",
			signing: ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormBare, Signer: stranger.Signer}},
			step:    sealcheck.StepSigner,
			want:    sealcheck.Unknown,
			code:    sealcheck.CodeSignerUnknown,
		},
		{
			name: "message over other content",
			signing: ofdtest.SignOptions{
				Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer, WithAttributes: true},
			},
			afterSigning: appendSpaceTo("Doc_0/Signs/Sign_0/Signature.xml"),
			step:         sealcheck.StepContent,
			want:         sealcheck.Failed,
			code:         sealcheck.CodeContentDiffers,
		},
		{
			name:    "builds on nothing",
			signing: ofdtest.SignOptions{Value: v4, RelativeID: "s9"},
			step:    sealcheck.StepBase,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeBaseNotGood,
		},
		{
			name:    "value truncated",
			signing: ofdtest.SignOptions{Value: v4, ModifyValue: func(v []byte) []byte { return v[:len(v)-1] }},
			step:    sealcheck.StepStructure,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeMalformed,
		},
		{
			name:    "value longer",
			signing: ofdtest.SignOptions{Value: v4, ModifyValue: func(v []byte) []byte { return append(v, 0) }},
			step:    sealcheck.StepStructure,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeMalformed,
		},
		{
			name:    "value empty",
			signing: ofdtest.SignOptions{Value: v4, ModifyValue: func([]byte) []byte { return nil }},
			step:    sealcheck.StepStructure,
			want:    sealcheck.Failed,
			code:    sealcheck.CodeMalformed,
		},
		{
			name: "two lists of references",
			signing: ofdtest.SignOptions{
				Value:     v4,
				ModifyXML: replaceOnce("</ofd:References>", `</ofd:References><ofd:References CheckMethod="SM3"/>`),
			},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
		{
			name: "two signed values",
			signing: ofdtest.SignOptions{
				Value:     v4,
				ModifyXML: replaceOnce("</ofd:Signature>", `<ofd:SignedValue>x</ofd:SignedValue></ofd:Signature>`),
			},
			step: sealcheck.StepStructure,
			want: sealcheck.Failed,
			code: sealcheck.CodeMalformed,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := ofdtest.Document().Sign(t, c.signing)
			if c.afterSigning != nil {
				files = c.afterSigning(files)
			}

			trustOpts := trustOnly(a)
			if c.trust != nil {
				c.trust(&trustOpts)
			}

			r := mustVerify(t, files.Zip(t), trustOpts)
			s := &r.Signatures[0]
			got, checked := s.StepOutcome(c.step)
			if !checked {
				t.Errorf("step %s was not checked; checks %v", c.step, s.Checks)
			}

			if got != c.want {
				t.Errorf("step %s = %v, want %v; checks %v", c.step, got, c.want, s.Checks)
			}

			if c.code != "" && !s.HasCode(c.code) {
				t.Errorf("checks = %v, want %s", s.Checks, c.code)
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

	// info writes a TSTInfo whose time is seven seconds after the time in the XML.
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
		v := newSignedValue(t, a, ofdtest.FormV1)
		v.TimeText = string(c.token)
		files := ofdtest.Document().Sign(t, ofdtest.SignOptions{Value: v})
		s := &mustVerify(t, files.Zip(t), trustOnly(a)).Signatures[0]
		if s.SigningTime != c.want {
			t.Errorf("%s: SigningTime = %v, want %v", name, s.SigningTime, c.want)
		}

		if s.TimeSource != c.source {
			t.Errorf("%s: TimeSource = %v, want %v", name, s.TimeSource, c.source)
		}

		if !slices.Contains(s.Defects, "time-stamp-unproved") {
			t.Errorf("%s: Defects = %v, want it to contain \"time-stamp-unproved\"", name, s.Defects)
		}

		if got := s.Outcome(); got != sealcheck.Passed {
			t.Errorf("%s: Outcome() = %v, want passed", name, got)
		}
	}
}

func noChange(*ofdtest.Value) {}

// appendSpaceTo returns a change that alters a file but leaves it well-formed.
func appendSpaceTo(name string) func(ofdtest.Files) ofdtest.Files {
	return func(f ofdtest.Files) ofdtest.Files {
		return f.WithFile(name, append(bytes.Clone(f.Data(name)), ' '))
	}
}

func replaceOnce(old, with string) func([]byte) []byte {
	return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(with), 1) }
}

// Each signature is checked separately, and later additions are distinguished from tampering.
func TestSeveralSignatures(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	s := ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)}
	// These options also cover the list of signatures.
	coveringAll := ofdtest.SignOptions{Value: s.Value, ShouldCover: func(string) bool { return true }}
	verifyOutcomes := func(f ofdtest.Files) (r *ofd.Report, got []sealcheck.Outcome) {
		r = mustVerify(t, f.Zip(t), trustOnly(a))
		for i := range r.Signatures {
			got = append(got, r.Signatures[i].Outcome())
		}

		return r, got
	}

	_, got := verifyOutcomes(ofdtest.Document().Sign(t, s).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Passed, sealcheck.Passed}) {
		t.Errorf("two signatures: %v, want both passed", got)
	}

	r, got := verifyOutcomes(ofdtest.Document().Sign(t, coveringAll).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Unknown, sealcheck.Passed}) ||
		!r.Signatures[0].HasCode(sealcheck.CodeAppendedAfterSigning) {
		t.Errorf("the first over the list of signatures: %v %v, want unknown as appended, passed",
			got, r.Signatures[0].Checks)
	}

	r, got = verifyOutcomes(appendSpaceTo("Doc_0/Signs/Signatures.xml")(ofdtest.Document().Sign(t, coveringAll)))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Failed}) {
		t.Fatalf("the list changed without a later signature: outcomes = %v, want %v",
			got, []sealcheck.Outcome{sealcheck.Failed})
	}

	if !r.Signatures[0].HasCode(sealcheck.CodeAltered) {
		t.Errorf("the list changed without a later signature: checks = %v, want CodeAltered", r.Signatures[0].Checks)
	}

	changed := appendSpaceTo("Doc_0/Pages/Page_0/Content.xml")(ofdtest.Document().Sign(t, coveringAll))
	r, got = verifyOutcomes(changed.Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Failed, sealcheck.Passed}) {
		t.Fatalf("a page changed between the signatures: outcomes = %v, want %v",
			got, []sealcheck.Outcome{sealcheck.Failed, sealcheck.Passed})
	}

	if !r.Signatures[0].HasCode(sealcheck.CodeAltered) {
		t.Errorf("a page changed between the signatures: checks = %v, want CodeAltered", r.Signatures[0].Checks)
	}

	r, got = verifyOutcomes(ofdtest.Document().Sign(t, s).WithFile("Doc_0/Annots/a.xml", []byte("<a/>")).Sign(t, s))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Unknown, sealcheck.Passed}) {
		t.Fatalf("a file added between the signatures: outcomes = %v, want %v",
			got, []sealcheck.Outcome{sealcheck.Unknown, sealcheck.Passed})
	}

	if !r.Signatures[0].HasCode(sealcheck.CodeAppendedAfterSigning) {
		t.Errorf("a file added between the signatures: checks = %v, want CodeAppendedAfterSigning",
			r.Signatures[0].Checks)
	}

	based := s
	based.RelativeID = "s1" // the ID of the first signature
	_, got = verifyOutcomes(ofdtest.Document().Sign(t, s).Sign(t, based))
	if !slices.Equal(got, []sealcheck.Outcome{sealcheck.Passed, sealcheck.Passed}) {
		t.Errorf("one that builds on the first: %v, want both passed", got)
	}
}

// A package without signatures does not pass.
func TestUnsigned(t *testing.T) {
	r := mustVerify(t, ofdtest.Document().Zip(t), sealcheck.TrustOptions{})
	if len(r.Signatures) != 0 || r.Outcome() == sealcheck.Passed {
		t.Errorf("Verify = %d signatures, %v; want none, not passed", len(r.Signatures), r.Outcome())
	}

	r = mustVerify(t, ofdtest.Document().WithFile("OFDEntries.xml", []byte("<a/>")).Zip(t), sealcheck.TrustOptions{})
	if r.UnsupportedFeature == "" {
		t.Error("the integrity protocol of GM/T 0099 is not reported")
	}
}

// Metadata is recognized under Chinese, English and abbreviated names, and contradictions are
// defects. ZZBS is the identifier, ZZLXDM the type code, ZZBFJGDM the authority's code, ZZBFRQ the
// date of issue and ZZYXQJZRQ the expiry date. Dates are in China Standard Time.
func TestMetadata(t *testing.T) {
	const id = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U"
	readMetadata := func(pairs ...string) *ofd.Metadata {
		return mustVerify(t, ofdtest.Document(pairs...).Zip(t), sealcheck.TrustOptions{}).Metadata
	}

	for _, names := range [][]string{
		{"证照标识", "证照颁发日期", "有效期截止日期"},
		{"CertificateIdentifier", "CertificateIssuedDate", "CertificateExpiringDate"},
		{"zzbs", " ZZBFRQ ", "ZZYXQJZRQ:"},
	} {
		m := readMetadata(names[0], id, names[1], "2024-03-01", names[2], "20270228")
		if m == nil {
			t.Errorf("%v: no metadata", names)
			continue
		}

		if m.TypeCode != "11100000000013338W011" {
			t.Errorf("%v: TypeCode = %q, want \"11100000000013338W011\"", names, m.TypeCode)
		}

		if m.AuthorityCode != "11430000006122244L" {
			t.Errorf("%v: AuthorityCode = %q, want \"11430000006122244L\"", names, m.AuthorityCode)
		}

		if len(m.Defects) > 0 {
			t.Errorf("%v: Defects = %v, want none", names, m.Defects)
		}

		if got := m.IssuedAt.String(); got != "2024-02-29T16:00:00Z" {
			t.Errorf("%v: IssuedAt.String() = %q, want \"2024-02-29T16:00:00Z\"", names, got)
		}

		if got := m.ExpiresAt.String(); got != "2027-02-28T15:59:59Z" {
			t.Errorf("%v: ExpiresAt.String() = %q, want \"2027-02-28T15:59:59Z\"", names, got)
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
		if m := readMetadata(c.pairs...); m == nil || !slices.Contains(m.Defects, c.defect) {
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
		m := readMetadata("certificate_expiring_date", text)
		if m == nil {
			t.Errorf("expiry %s: no metadata", text)
			continue
		}

		if got := m.ExpiresAt.String(); got != want {
			t.Errorf("expiry %s: ExpiresAt.String() = %v, want %v", text, got, want)
		}

		if len(m.Defects) > 0 {
			t.Errorf("expiry %s: Defects = %v, want none", text, m.Defects)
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
		m := readMetadata(c.pairs...)
		if m == nil {
			t.Errorf("%s: no metadata", c.what)
			continue
		}

		if m.TypeCode != c.kind {
			t.Errorf("%s: TypeCode = %v, want %v", c.what, m.TypeCode, c.kind)
		}

		if m.AuthorityCode != c.authority {
			t.Errorf("%s: AuthorityCode = %v, want %v", c.what, m.AuthorityCode, c.authority)
		}

		if m.HasFatalDefect() {
			t.Errorf("%s: Defects = %q, want no fatal defect", c.what, m.Defects)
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
		if m := readMetadata("有效期截止日期", date); (m.ExpiresAt == 0) != null || len(m.Defects) > 0 {
			t.Errorf("expiry %s = %+v, want no date: %v", date, m, null)
		}
	}

	if m := readMetadata("加注件有效期截止时间", "2026-01-01"); m.CopyExpiresAt == 0 {
		t.Errorf("加注件有效期截止时间 = %+v, want the expiry of the copy", m)
	}

	m := readMetadata("有效期截止日期", "长期")
	if m == nil {
		t.Fatal("expiry 长期: no metadata")
	}

	if m.ExpiresAt != 0 {
		t.Errorf("expiry 长期: ExpiresAt = %v, want 0", m.ExpiresAt)
	}

	if len(m.Defects) > 0 {
		t.Errorf("expiry 长期: Defects = %v, want none", m.Defects)
	}

	side := ofdtest.Document().WithFile("Doc_0/CuslomDatas.xml",
		[]byte(`<CuslomDatas><CuslomData Name="ZZBS">`+id+`</CuslomData></CuslomDatas>`))
	m = mustVerify(t, side.Zip(t), sealcheck.TrustOptions{}).Metadata
	if m == nil {
		t.Fatal("a separate file with misspelt names: no metadata")
	}

	if m.File != "/Doc_0/CuslomDatas.xml" {
		t.Errorf("a separate file with misspelt names: File = %q, want \"/Doc_0/CuslomDatas.xml\"", m.File)
	}

	if m.Identifier != id {
		t.Errorf("a separate file with misspelt names: Identifier = %v, want %v", m.Identifier, id)
	}

	if m := readMetadata(); m != nil {
		t.Errorf("no metadata = %+v, want nil", m)
	}
}
