package verdict_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"math/big"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

var rsaSigners = map[int]ofdtest.Identity{} // by the size of the key

// rsaSigned is a document that the police signs with RSA, under a web server's certificate that the
// national list has as a single signer.
func rsaSigned(bits int, granted bool, after func(ofdtest.Files) ofdtest.Files) func(*world) {
	return rsaSignedWith(nil, bits, granted, after)
}

var (
	sha384 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 2}
	sha512 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 3}
)

// rsaSignedWith uses one digest for the signature and the references. nil stands for SHA-256 and SM3.
func rsaSignedWith(
	digest asn1.ObjectIdentifier,
	bits int,
	granted bool,
	after func(ofdtest.Files) ofdtest.Files,
) func(*world) {
	return func(w *world) {
		if rsaSigners[bits].RSAKey == nil {
			rsaSigners[bits] = ofdtest.NewRSA(w.t, "registry",
				bits, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
		}

		by := rsaSigners[bits]
		w.sealed(func(x *sealing) {
			x.after = func(ofdtest.Files) ofdtest.Files {
				value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: by, Time: issued, DigestAlgorithm: digest}
				files := ofdtest.Document(x.metadata...).Sign(w.t, ofdtest.SignOptions{
					Value:       value,
					CheckMethod: digest.String(),
				})
				if after != nil {
					return after(files)
				}

				return files
			}
		})

		w.police().Certificate = by.Certificate.Raw
		w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
		if granted {
			w.province(shanghai).Algorithms = []string{"SM2", "RS256"}
		}
	}
}

// The forms of an RSA signature in a PDF, without their signer.
var (
	strongRSA   = ofdtest.Value{Form: ofdtest.FormMessage, Time: issued}
	rsaWithSHA1 = ofdtest.Value{Form: ofdtest.FormMessage, Time: issued, DigestAlgorithm: ofdtest.SHA1}
	bareRSA     = ofdtest.Value{Form: ofdtest.FormBareRSA, Time: issued}
)

// affirmedRSAPDF shows a PDF that the police has signed in these forms with a listed key of 2,048
// bits. The log affirms every range. change may be nil.
func affirmedRSAPDF(change func([]byte) []byte, values ...ofdtest.Value) func(*world) {
	return func(w *world) {
		rsaSigned(2048, true, nil)(w)
		w.pdfWorld()
		file := pdftest.Document()
		for _, value := range values {
			value.Signer = rsaSigners[2048]
			file = pdftest.Seal(w.t, file, pdftest.SignatureSpec{Value: value})
			affirms(police, rangeOf(file.Data))(w)
		}

		w.file = file.Data
		if change != nil {
			w.file = change(file.Data)
		}

		w.c = must(formats.Read(string(w.file), nil))
	}
}

func signWithShortKey(w *world, modifyValue func([]byte) []byte) func(*ofdtest.SignOptions) {
	rsaSigned(1024, false, nil)(newWorld(w.t)) // creates the key
	return func(s *ofdtest.SignOptions) {
		s.Value = ofdtest.Value{Form: ofdtest.FormMessage, Signer: rsaSigners[1024], Time: issued}
		s.ModifyValue = modifyValue
	}
}

func TestWeakFileShowsOnlyItsSigner(t *testing.T) {
	w := newWorld(t)
	affirmedRSAPDF(nil, bareRSA)(w)
	w.q.Disclose = true
	for name, v := range map[string]*verdict.Verdict{
		"with lists":    w.judge(),
		"without lists": verdict.JudgeStandalone(w.c, nil, w.q),
	} {
		showsSigner := v.Claimed != nil && v.Claimed.Name == "registry" && v.Claimed.Signed
		if v.Issuer != nil {
			t.Errorf("%s: Issuer = %v, want nil", name, v.Issuer)
		}

		if v.HasDisclosure() {
			t.Errorf("%s: HasDisclosure() = true, want false", name)
		}

		if !showsSigner {
			t.Errorf("%s: Claimed = %+v, want the signer registry with a matching signature", name, v.Claimed)
		}
	}
}

func TestKeySizeIsNamed(t *testing.T) {
	signer := ofdtest.NewRSA(t, "signer", 1024)
	for _, bits := range []int{512, 16384} {
		n := new(big.Int).Lsh(big.NewInt(1), uint(bits-1))
		key := &rsa.PublicKey{N: n.SetBit(n, 0, 1), E: 65537}
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		signer.Certificate = holderOf(must(x509.CreateCertificate(rand.Reader, template, template, key, signer.RSAKey)))
		file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}}).Data

		v := judgeAlone(string(file), verdict.Request{})
		want := fmt.Sprintf("RSA key has %d bits, must have 1024 to 8192", bits)
		if !slices.Equal(findingsOf(v), codes{verdict.SignatureNotChecked}) || v.Reasons[0].Detail != want {
			t.Errorf("reasons = %+v, want signature-not-checked with the detail %q", v.Reasons, want)
		}
	}
}

func andThen(first, second func(*world)) func(*world) {
	return func(w *world) {
		first(w)
		second(w)
	}
}

func otherSignatureXML(f ofdtest.Files) ofdtest.Files {
	const name = "Doc_0/Signs/Sign_0/Signature.xml"
	return f.WithFile(name, append(slices.Clip(f.Data(name)), '\n'))
}

var algorithmRows = []row{
	{
		"RSA, granted",
		rsaSigned(2048, true, nil),
		verdict.Valid,
		codes{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA, granted and altered",
		rsaSigned(2048, true, otherSignatureXML),
		verdict.Invalid,
		codes{verdict.SignatureInvalid},
	},
	{
		"RSA with SHA-384",
		rsaSignedWith(sha384, 2048, true, nil),
		verdict.Valid,
		codes{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512",
		rsaSignedWith(sha512, 2048, true, nil),
		verdict.Valid,
		codes{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512, and another page",
		rsaSignedWith(sha512, 2048, true, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile(ofdbuild.PageFile, []byte("<x/>"))
		}),
		verdict.Invalid,
		codes{verdict.ContentAltered, verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512, not granted",
		rsaSignedWith(sha512, 2048, false, nil),
		verdict.Indeterminate,
		codes{verdict.AlgorithmNotAccepted},
	},
	{"RSA, not granted", rsaSigned(2048, false, nil), verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted}},
	{"RSA, granted to another province", andThen(rsaSigned(2048, false, nil), func(w *world) {
		w.province(zhejiang).Algorithms = []string{"SM2", "RS256"}
	}), verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted}},
	{"RSA, granted but not admitted as a single signer", andThen(rsaSigned(2048, true, nil), func(w *world) {
		w.national.Roots = w.national.Roots[:1]
	}), verdict.Indeterminate, codes{verdict.AnchorRefused}},
	{"a short key", rsaSigned(1024, true, nil), verdict.Indeterminate, codes{verdict.AlgorithmWeak}},
	{
		"a short key, altered",
		rsaSigned(1024, true, otherSignatureXML),
		verdict.Invalid,
		codes{verdict.SignatureInvalid},
	},
	{"SHA-1", rsaSignedWith(ofdtest.SHA1, 2048, true, nil), verdict.Indeterminate, codes{verdict.AlgorithmWeak}},
	{
		"SHA-1, and an altered page",
		rsaSignedWith(ofdtest.SHA1, 2048, true, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile(ofdbuild.PageFile, []byte("<x/>"))
		}),
		verdict.Invalid,
		codes{verdict.ContentAltered, verdict.AlgorithmWeak},
	},
	{
		"a short key with SHA-256 references, and an added page",
		rsaSignedWith(ofdtest.SHA256, 1024, true, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<x/>"))
		}),
		verdict.Indeterminate,
		codes{verdict.AlgorithmWeak, verdict.ContentNotCovered},
	},
	{"an older signature with a short key", func(w *world) {
		w.sealed(func(x *sealing) { x.before = signWithShortKey(w, nil) })
	}, verdict.Indeterminate, codes{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"an older signature with a short key, forged", func(w *world) {
		w.sealed(func(x *sealing) {
			x.before = signWithShortKey(w, func(value []byte) []byte { return flip(value, len(value)-1) })
		})
	}, verdict.Invalid, codes{verdict.OtherSignatureBad, verdict.StatusNotPublished}},
	{"affirmed, with RSA", affirmedRSAPDF(nil, strongRSA), verdict.Valid, codes{verdict.CertificateUsageUnusual}},
	{"affirmed, with SHA-1", affirmedRSAPDF(nil, rsaWithSHA1), verdict.Indeterminate, codes{verdict.AlgorithmWeak}},
	{"affirmed, with bare RSA", affirmedRSAPDF(nil, bareRSA), verdict.Indeterminate, codes{verdict.AlgorithmWeak}},
	{"bare RSA, altered", affirmedRSAPDF(pdftest.Alter, bareRSA), verdict.Invalid, codes{verdict.SignatureInvalid}},
	{
		"bare RSA, and a line is appended",
		affirmedRSAPDF(func(file []byte) []byte { return append(file, '\n') }, bareRSA),
		verdict.Indeterminate,
		codes{verdict.ChangedAfterSealing, verdict.AlgorithmWeak},
	},
	{
		"a weak signature does not extend a strong one",
		affirmedRSAPDF(nil, strongRSA, rsaWithSHA1),
		verdict.Indeterminate,
		codes{verdict.ChangedAfterSealing, verdict.LaterSignature, verdict.CertificateUsageUnusual},
	},
	{
		"a strong signature does not repair a weak one",
		affirmedRSAPDF(nil, rsaWithSHA1, strongRSA),
		verdict.Indeterminate,
		codes{verdict.AlgorithmWeak, verdict.CertificateUsageUnusual},
	},
	{"an older signature with RSA that is not granted", func(w *world) {
		rsaSigned(2048, false, nil)(newWorld(w.t))
		w.sealed(func(x *sealing) {
			x.before = func(s *ofdtest.SignOptions) {
				s.Value = ofdtest.Value{Form: ofdtest.FormMessage, Signer: rsaSigners[2048], Time: issued}
			}
		})
	}, verdict.Indeterminate, codes{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"short RSA key, no national list", func(w *world) {
		rsaSigned(1024, true, nil)(w)
		w.noNational = true
	}, verdict.Indeterminate, codes{verdict.AlgorithmWeak}},
	{"unknown algorithm, key stolen according to another province", func(w *world) {
		w.sealed(plain)
		w.c.Algorithm = "unknown"
		stolen(w.inZhejiang(keys().police))
	}, verdict.Indeterminate, codes{verdict.SignatureNotChecked, verdict.IssuerInDoubt}},
	{"unknown algorithm, stolen key of two authorities", func(w *world) {
		w.sealed(plain)
		w.c.Algorithm = "unknown"
		stolen(double(w, "twice", cityHall))
	}, verdict.Invalid, codes{verdict.KeyCompromised, verdict.SignatureNotChecked}},
}

// Nobody signs the name of the algorithm, so a holder can change it.
func TestADifferentAlgorithmHidesNothing(t *testing.T) {
	for want, change := range map[verdict.Finding]func(*world){
		verdict.CredentialRevoked: func(w *world) {
			w.c.Handle = handle[:]
			w.state(statuslog.StatusRevoked, issued)
		},
		verdict.KeyCompromised:  func(w *world) { stolen(w.police()) },
		verdict.AnchorWithdrawn: func(w *world) { withdraw(w.police(), issued-day) },
	} {
		t.Run(string(want), func(t *testing.T) {
			w := newWorld(t)
			w.sealed(plain)
			w.c.Algorithm = "SM2/SHA-1"
			change(w)
			v := w.judge()
			if v.Result != verdict.Invalid {
				t.Errorf("verdict = %s %v, want invalid", v.Result, findingsOf(v))
			}

			if !v.HasFinding(want) {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), want)
			}

			if !v.HasFinding(verdict.SignatureNotChecked) {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), verdict.SignatureNotChecked)
			}
		})
	}
}
