package verdict_test

import (
	"crypto/x509"
	"encoding/asn1"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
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
			rsaSigners[bits] = ofdtest.NewRSA(
				w.t,
				"registry",
				bits,
				x509.ExtKeyUsageServerAuth,
				x509.ExtKeyUsageClientAuth,
			)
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
	{"a short key", rsaSigned(1024, true, nil), verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted}},
	{
		"a short key, altered",
		rsaSigned(1024, true, otherSignatureXML),
		verdict.Indeterminate,
		codes{verdict.AlgorithmNotAccepted},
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
	}, verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted}},
	{"unknown algorithm, key stolen according to another province", func(w *world) {
		w.sealed(plain)
		w.c.Algorithm = "unknown"
		stolen(w.inZhejiang(keys().police))
	}, verdict.Indeterminate, codes{verdict.AlgorithmNotAccepted, verdict.IssuerInDoubt}},
	{"unknown algorithm, stolen key of two authorities", func(w *world) {
		w.sealed(plain)
		w.c.Algorithm = "unknown"
		stolen(double(w, "twice", cityHall))
	}, verdict.Invalid, codes{verdict.KeyCompromised, verdict.AlgorithmNotAccepted}},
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
			if v := w.judge(); v.Result != verdict.Invalid || !v.HasFinding(want) ||
				!v.HasFinding(verdict.AlgorithmNotAccepted) {
				t.Errorf("verdict = %s %v, want invalid with %s", v.Result, findingsOf(v), want)
			}
		})
	}
}
