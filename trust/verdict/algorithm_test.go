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
	"github.com/hutong-project/hutong/trust/verdict"
)

var rsaSigners = map[int]ofdtest.Identity{} // by the size of the key

// Whether the national list lets Shanghai use RSA.
const (
	rsaGranted    = true
	rsaNotGranted = false
)

// withRSAOFD uses an OFD that the police signed with RSA, under a web server's certificate that the
// national list has as a single signer. editFiles, if not nil, changes the file after signing.
func withRSAOFD(bits int, granted bool, editFiles func(ofdtest.Files) ofdtest.Files) func(*world) {
	return withRSAOFDUsing(nil, bits, granted, editFiles)
}

var (
	sha384 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 2}
	sha512 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 3}
)

// withRSAOFDUsing uses one digest for the signature and the references. nil stands for SHA-256 and
// SM3.
func withRSAOFDUsing(
	digest asn1.ObjectIdentifier,
	bits int,
	granted bool,
	editFiles func(ofdtest.Files) ofdtest.Files,
) func(*world) {
	return func(w *world) {
		if rsaSigners[bits].RSAKey == nil {
			rsaSigners[bits] = ofdtest.NewRSAIdentity(w.t, "registry",
				bits, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
		}

		signer := rsaSigners[bits]
		w.useSealedOFD(func(x *ofdOptions) {
			x.editFiles = func(ofdtest.Files) ofdtest.Files {
				value := ofdtest.Value{
					Form:            ofdtest.FormMessage,
					Signer:          signer,
					Time:            issuedAt,
					DigestAlgorithm: digest,
				}
				files := ofdtest.Document(x.metadata...).Sign(w.t, ofdtest.SignOptions{
					Value:       value,
					CheckMethod: digest.String(),
				})
				if editFiles != nil {
					return editFiles(files)
				}

				return files
			}
		})

		w.policeAnchor().Certificate = signer.Certificate.Raw
		w.national.Roots = append(w.national.Roots, signer.Certificate.Raw)
		if granted {
			w.province(shanghai).Algorithms = []string{"SM2", "RS256"}
		}
	}
}

// The forms of an RSA signature in a PDF, without their signer.
var (
	strongRSA   = ofdtest.Value{Form: ofdtest.FormMessage, Time: issuedAt}
	rsaWithSHA1 = ofdtest.Value{Form: ofdtest.FormMessage, Time: issuedAt, DigestAlgorithm: ofdtest.SHA1}
	bareRSA     = ofdtest.Value{Form: ofdtest.FormBareRSA, Time: issuedAt}
)

// withAffirmedRSAPDF uses a PDF that the police signed once for each value, with a listed key of
// 2,048 bits. The log affirms every signed range. change may be nil.
func withAffirmedRSAPDF(change func([]byte) []byte, values ...ofdtest.Value) func(*world) {
	return func(w *world) {
		withRSAOFD(2048, rsaGranted, nil)(w)
		w.allowPDFs()
		file := pdftest.Document()
		for _, value := range values {
			value.Signer = rsaSigners[2048]
			file = pdftest.Seal(w.t, file, pdftest.SignatureSpec{Value: value})
			withAffirmation(police, lastRangeDigest(file.Data))(w)
		}

		w.file = file.Data
		if change != nil {
			w.file = change(file.Data)
		}

		w.cred = must(formats.Read(string(w.file), nil))
	}
}

func signWithShortKey(w *world, modifyValue func([]byte) []byte) func(*ofdtest.SignOptions) {
	withRSAOFD(1024, rsaNotGranted, nil)(newWorld(w.t)) // creates the key
	return func(s *ofdtest.SignOptions) {
		s.Value = ofdtest.Value{Form: ofdtest.FormMessage, Signer: rsaSigners[1024], Time: issuedAt}
		s.ModifyValue = modifyValue
	}
}

// The PDF has a bare RSA signature, which counts as weak, under a certificate named "registry".
func TestWeakFileShowsOnlyItsSigner(t *testing.T) {
	w := newWorld(t)
	withAffirmedRSAPDF(nil, bareRSA)(w)
	w.input.Disclose = true
	for name, v := range map[string]*verdict.Verdict{
		"with lists":    w.judge(),
		"without lists": verdict.JudgeStandalone(w.cred, nil, w.input),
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

func TestUnsupportedRSAKeySizeIsReported(t *testing.T) {
	signer := ofdtest.NewRSAIdentity(t, "signer", 1024)
	for _, bits := range []int{512, 16384} {
		n := new(big.Int).Lsh(big.NewInt(1), uint(bits-1))
		key := &rsa.PublicKey{N: n.SetBit(n, 0, 1), E: 65537}
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		der := must(x509.CreateCertificate(rand.Reader, template, template, key, signer.RSAKey))
		signer.Certificate = mustParseCert(der)
		file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}}).Data

		v := judgeStandalone(string(file), verdict.Request{})
		want := fmt.Sprintf("RSA key has %d bits, must have 1024 to 8192", bits)
		if !slices.Equal(findingsOf(v), findingList{verdict.SignatureNotChecked}) || v.Reasons[0].Detail != want {
			t.Errorf("reasons = %+v, want signature-not-checked with the detail %q", v.Reasons, want)
		}
	}
}

func alterSignatureXML(f ofdtest.Files) ofdtest.Files {
	const name = "Doc_0/Signs/Sign_0/Signature.xml"
	return f.WithFile(name, append(slices.Clip(f.Data(name)), '\n'))
}

var algorithmRows = []verdictCase{
	{
		"RSA, granted",
		withRSAOFD(2048, rsaGranted, nil),
		verdict.Valid,
		findingList{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA, granted and altered",
		withRSAOFD(2048, rsaGranted, alterSignatureXML),
		verdict.Invalid,
		findingList{verdict.SignatureInvalid},
	},
	{
		"RSA with SHA-384",
		withRSAOFDUsing(sha384, 2048, rsaGranted, nil),
		verdict.Valid,
		findingList{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512",
		withRSAOFDUsing(sha512, 2048, rsaGranted, nil),
		verdict.Valid,
		findingList{verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512, and another page",
		withRSAOFDUsing(sha512, 2048, rsaGranted, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile(ofdbuild.PageFile, []byte("<x/>"))
		}),
		verdict.Invalid,
		findingList{verdict.ContentAltered, verdict.CertificateUsageUnusual, verdict.StatusNotPublished},
	},
	{
		"RSA with SHA-512, not granted",
		withRSAOFDUsing(sha512, 2048, rsaNotGranted, nil),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmNotAccepted},
	},
	{
		"RSA, not granted",
		withRSAOFD(2048, rsaNotGranted, nil),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmNotAccepted},
	},
	{"RSA, granted to another province", inOrder(withRSAOFD(2048, rsaNotGranted, nil), func(w *world) {
		w.province(zhejiang).Algorithms = []string{"SM2", "RS256"}
	}), verdict.Indeterminate, findingList{verdict.AlgorithmNotAccepted}},
	{"RSA, granted but not admitted as a single signer", inOrder(withRSAOFD(2048, rsaGranted, nil), func(w *world) {
		w.national.Roots = w.national.Roots[:1]
	}), verdict.Indeterminate, findingList{verdict.AnchorRefused}},
	{"a short key", withRSAOFD(1024, rsaGranted, nil), verdict.Indeterminate, findingList{verdict.AlgorithmWeak}},
	{
		"a short key, altered",
		withRSAOFD(1024, rsaGranted, alterSignatureXML),
		verdict.Invalid,
		findingList{verdict.SignatureInvalid},
	},
	{
		"SHA-1",
		withRSAOFDUsing(ofdtest.SHA1, 2048, rsaGranted, nil),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmWeak},
	},
	{
		"SHA-1, and an altered page",
		withRSAOFDUsing(ofdtest.SHA1, 2048, rsaGranted, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile(ofdbuild.PageFile, []byte("<x/>"))
		}),
		verdict.Invalid,
		findingList{verdict.ContentAltered, verdict.AlgorithmWeak},
	},
	{
		"a short key with SHA-256 references, and an added page",
		withRSAOFDUsing(ofdtest.SHA256, 1024, rsaGranted, func(f ofdtest.Files) ofdtest.Files {
			return f.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<x/>"))
		}),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmWeak, verdict.ContentNotCovered},
	},
	{"an older signature with a short key", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) { x.earlierSignature = signWithShortKey(w, nil) })
	}, verdict.Indeterminate, findingList{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"an older signature with a short key, forged", func(w *world) {
		w.useSealedOFD(func(x *ofdOptions) {
			x.earlierSignature = signWithShortKey(w, func(value []byte) []byte { return flipBit(value, len(value)-1) })
		})
	}, verdict.Invalid, findingList{verdict.OtherSignatureBad, verdict.StatusNotPublished}},
	{
		"affirmed, with RSA",
		withAffirmedRSAPDF(nil, strongRSA),
		verdict.Valid,
		findingList{verdict.CertificateUsageUnusual},
	},
	{
		"affirmed, with SHA-1",
		withAffirmedRSAPDF(nil, rsaWithSHA1),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmWeak},
	},
	{
		"affirmed, with bare RSA",
		withAffirmedRSAPDF(nil, bareRSA),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmWeak},
	},
	{
		"bare RSA, altered",
		withAffirmedRSAPDF(pdftest.AlterPageText, bareRSA),
		verdict.Invalid,
		findingList{verdict.SignatureInvalid},
	},
	{
		"bare RSA, and a line is appended",
		withAffirmedRSAPDF(func(file []byte) []byte { return append(file, '\n') }, bareRSA),
		verdict.Indeterminate,
		findingList{verdict.ChangedAfterSealing, verdict.AlgorithmWeak},
	},
	{
		"a weak signature does not extend a strong one",
		withAffirmedRSAPDF(nil, strongRSA, rsaWithSHA1),
		verdict.Indeterminate,
		findingList{verdict.ChangedAfterSealing, verdict.LaterSignature, verdict.CertificateUsageUnusual},
	},
	{
		"a strong signature does not repair a weak one",
		withAffirmedRSAPDF(nil, rsaWithSHA1, strongRSA),
		verdict.Indeterminate,
		findingList{verdict.AlgorithmWeak, verdict.CertificateUsageUnusual},
	},
	{"an older signature with RSA that is not granted", func(w *world) {
		withRSAOFD(2048, rsaNotGranted, nil)(newWorld(w.t))
		w.useSealedOFD(func(x *ofdOptions) {
			x.earlierSignature = func(s *ofdtest.SignOptions) {
				s.Value = ofdtest.Value{Form: ofdtest.FormMessage, Signer: rsaSigners[2048], Time: issuedAt}
			}
		})
	}, verdict.Indeterminate, findingList{verdict.OtherSignatureOpen, verdict.StatusNotPublished}},
	{"short RSA key, no national list", func(w *world) {
		withRSAOFD(1024, rsaGranted, nil)(w)
		w.noNationalList = true
	}, verdict.Indeterminate, findingList{verdict.AlgorithmWeak}},
	{"unknown algorithm, key stolen according to another province", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.cred.Algorithm = "unknown"
		markKeyStolen(w.listInZhejiang(keys().police))
	}, verdict.Indeterminate, findingList{verdict.SignatureNotChecked, verdict.IssuerInDoubt}},
	{"unknown algorithm, stolen key of two authorities", func(w *world) {
		w.useSealedOFD(defaultOFD)
		w.cred.Algorithm = "unknown"
		markKeyStolen(listPoliceCertAgain(w, "twice", cityHall))
	}, verdict.Invalid, findingList{verdict.KeyCompromised, verdict.SignatureNotChecked}},
}

// Nobody signs the name of the algorithm, so a holder can change it. The identifier is then not looked up.
func TestADifferentAlgorithmHidesNothing(t *testing.T) {
	for want, change := range map[verdict.Finding]func(*world){
		verdict.KeyCompromised:  func(w *world) { markKeyStolen(w.policeAnchor()) },
		verdict.AnchorWithdrawn: func(w *world) { withdraw(w.policeAnchor(), issuedAt-day) },
	} {
		t.Run(string(want), func(t *testing.T) {
			w := newWorld(t)
			w.useSealedOFD(defaultOFD)
			w.cred.Algorithm = "SM2/SHA-1"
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
