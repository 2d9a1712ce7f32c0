package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1" // for the vector that refuses it
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"math/big"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A party is the subject or the issuer of a certificate. Package certs refuses to make most of the
// certificates that the vectors need.
type party struct {
	name, spki []byte
	algorithm  []byte // the AlgorithmIdentifier of its signatures
	sign       func(tbs []byte) []byte
}

func attribute(oid int, text []byte) []byte { return der.Sequence(der.OID(2, 5, 4, oid), text) }

func utf8String(text string) []byte { return der.Element(asn1.TagUTF8String, []byte(text)) }

func commonName(text []byte) []byte { return der.Sequence(der.Set(attribute(3, text))) }

func sm2Party(name string) party {
	return partyWithKey(commonName(utf8String(name)), key("party "+name))
}

// partyOf returns the party with the name and the key of a CA.
func partyOf(ca *trusttest.CA) party { return partyWithKey(ca.Certificate.RawSubject, ca.Key) }

func partyWithKey(name []byte, k *sm2sig.PrivateKey) party {
	return party{
		name,
		k.Public().Bytes(),
		der.Sequence(der.OID(1, 2, 156, 10197, 1, 501)),
		func(tbs []byte) []byte { return signature(k, tbs).Sig },
	}
}

// foreignParty returns a party with an RSA or ECDSA key.
func foreignParty(k crypto.Signer, options crypto.SignerOpts, algorithm ...[]byte) party {
	return party{
		commonName(utf8String("foreign")),
		must(x509.MarshalPKIXPublicKey(k.Public())),
		der.Sequence(algorithm...),
		func(tbs []byte) []byte {
			h := options.HashFunc().New()
			h.Write(tbs)
			return must(k.Sign(rand.Reader, h.Sum(nil), options))
		},
	}
}

func rsaKey() *rsa.PrivateKey {
	return shared("rsa", func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })
}

// rsaParty signs with the algorithm 1.2.840.113549.1.1.n.
func rsaParty(n int, options crypto.SignerOpts, parameters []byte) party {
	return foreignParty(rsaKey(), options, der.OID(1, 2, 840, 113549, 1, 1, n), parameters)
}

func rsaSHA256() party { return rsaParty(11, crypto.SHA256, asn1.NullBytes) }

func ecdsaParty() party {
	return foreignParty(
		must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		crypto.SHA256,
		der.OID(1, 2, 840, 10045, 4, 3, 2),
	)
}

func (p party) named(name []byte) party {
	p.name = name
	return p
}

// certify returns a certificate that is in force at the start.
func (p party) certify(subject party, extensions ...[]byte) []byte {
	tbs := der.Sequence(
		der.Tagged(0, der.Int(2)),
		der.BigInt(new(big.Int).SetBytes(slices.Concat([]byte{1}, subject.spki[len(subject.spki)-16:]))),
		p.algorithm,
		p.name,
		der.Sequence(der.UTCTime(start-400*day), der.UTCTime(start+3000*day)),
		subject.name,
		subject.spki,
		der.If(len(extensions) > 0, der.Tagged(3, der.Sequence(extensions...))),
	)
	return der.Sequence(tbs, p.algorithm, der.BitString(p.sign(tbs)))
}

// root returns a self-signed certificate of a CA.
func (p party) root() []byte { return p.certify(p, isCA()) }

// extension returns the extension 2.5.29.n.
func extension(n int, critical bool, value []byte) []byte {
	return der.Sequence(der.OID(2, 5, 29, n), der.If(critical, der.True()), der.OctetString(value))
}

// unknownExtension returns an extension from the arc for examples.
func unknownExtension(critical bool) []byte {
	return der.Sequence(der.OID(2, 999, 1), der.If(critical, der.True()), der.OctetString(asn1.NullBytes))
}

// isCA returns the basicConstraints of a CA, with at most one pathLenConstraint.
func isCA(pathLen ...int) []byte {
	parts := [][]byte{der.True()}
	for _, n := range pathLen {
		parts = append(parts, der.Int(n))
	}

	return extension(19, true, der.Sequence(parts...))
}

// caAnchor returns an anchor that only supplies a certificate for paths.
func caAnchor(id string, certificate []byte) list.Anchor {
	a := trusttest.BareAnchor(id, certificate)
	a.Roles = []list.Role{list.RoleCA}
	return a
}

// withChain gives the usual anchor the last certificate, and adds an anchor with the role ca before
// it for each of the others.
func withChain(certificates ...[]byte) edit {
	return change(func(l *list.List) {
		last := len(certificates) - 1
		l.Anchors[0].Certificate = certificates[last]
		for i, c := range certificates[:last] {
			l.Anchors = slices.Insert(l.Anchors, i, caAnchor(fmt.Sprint("ca-", i+1), c))
		}
	})
}

// chain defines a vector by the code of the usual anchor. certificates returns the only root, any
// CAs, and last the anchor's certificate. The province may use SM2 and RSA.
func chain(code trust.RefusalCode, name, description string, certificates func() [][]byte) definition {
	return expecting(code, name, description, func(w *world) {
		c := certificates()
		w.national(accepted, set("roots", c[:1]), inEntry("algorithms.1", "RS256"))
		w.list(withChain(c[1:]...))
		w.head(accepted)
		w.wantCountingIf(code)
	})
}

func certificates() []definition {
	return slices.Concat(algorithms(), issuerNames(), paths(), constraints())
}

const notChained = trust.NotChained

func algorithms() []definition {
	root := sm2Party("root")
	signer := sm2Party("signer")
	under := func(issuer party) [][]byte { return [][]byte{issuer.root(), issuer.certify(signer)} }
	return []definition{
		chain(accepted, "C1-sm2", "An SM2 root has certified an SM2 key, without extensions.", func() [][]byte {
			return under(root)
		}),
		chain(accepted, "C1-rsa-root", "The root signs with RSA, PKCS #1 v1.5 and SHA-256.", func() [][]byte {
			return under(rsaSHA256())
		}),
		chain(accepted, "C1-pss-root", "The root signs with RSA, PSS and SHA-384.", func() [][]byte {
			sha384 := der.Sequence(der.OID(2, 16, 840, 1, 101, 3, 4, 2, 2), asn1.NullBytes)
			parameters := der.Sequence(
				der.Tagged(0, sha384),
				der.Tagged(1, der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 8), sha384)),
				der.Tagged(2, der.Int(48)),
			)
			return under(rsaParty(10, &rsa.PSSOptions{Hash: crypto.SHA384, SaltLength: 48}, parameters))
		}),
		chain(accepted, "C1-ecdsa-root", "The root signs with ECDSA on P-256 and SHA-256.", func() [][]byte {
			return under(ecdsaParty())
		}),
		chain(accepted, "C1-rsa-key", "The anchor's key is RSA of 2,048 bits.", func() [][]byte {
			return [][]byte{root.root(), root.certify(rsaSHA256())}
		}),
		chain(
			trust.OverClaim,
			"C1-short-rsa-key",
			"The anchor's key is RSA of 2,046 bits, so it fits no algorithm.",
			func() [][]byte {
				n := new(big.Int).Rsh(rsaKey().N, 2)
				short := party{
					name: signer.name,
					spki: must(x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: n.SetBit(n, 0, 1), E: 65537})),
				}
				return [][]byte{root.root(), root.certify(short)}
			},
		),
		chain(trust.OverClaim, "C1-ecdsa-key", "The anchor's key is ECDSA, so it fits no algorithm.", func() [][]byte {
			return [][]byte{root.root(), root.certify(ecdsaParty())}
		}),
		chain(
			notChained,
			"C1-sha1",
			"The root has signed the anchor's certificate with RSA and SHA-1.",
			func() [][]byte {
				return [][]byte{rsaSHA256().root(), rsaParty(5, crypto.SHA1, asn1.NullBytes).certify(signer)}
			},
		),
		chain(malformed, "C1-trailing-byte", "A byte follows the anchor's certificate.", func() [][]byte {
			return [][]byte{root.root(), append(root.certify(signer), 0)}
		}),
		chain(malformed, "C1-extension-twice", "The anchor's certificate has basicConstraints twice.", func() [][]byte {
			return [][]byte{root.root(), root.certify(signer, extension(19, true, der.Sequence()), isCA())}
		}),
	}
}

func issuerNames() []definition {
	names := func(code trust.RefusalCode, name, description string, subject, issuer []byte) definition {
		return chain(code, name, description, func() [][]byte {
			root := sm2Party("root")
			return [][]byte{root.named(subject).root(), root.named(issuer).certify(sm2Party("signer"))}
		})
	}

	cn := func(text string) []byte { return commonName(utf8String(text)) }
	a := attribute(3, utf8String("a"))
	b := attribute(10, utf8String("b"))
	return []definition{
		names(
			accepted,
			"C2-case-and-space",
			"The issuer name differs from the root's in string type, letter case and white space.",
			cn("example ca"),
			commonName(der.Element(asn1.TagPrintableString, []byte(" Example  CA "))),
		),
		names(
			accepted,
			"C2-bmp-string",
			"The issuer name is a BMPString, and the root's a UTF8String.",
			cn("根A"),
			commonName(der.Element(asn1.TagBMPString, []byte{0x68, 0x39, 0, 'a'})),
		),
		names(
			accepted,
			"C2-order-within-rdn",
			"The issuer name has the attributes of an RDN in another order, and an empty RDN.",
			der.Sequence(der.Set(a, b)),
			der.Sequence(der.Set(), der.Set(b, a)),
		),
		names(
			notChained,
			"C2-order-of-rdns",
			"The issuer name has the root's RDNs in another order.",
			der.Sequence(der.Set(a), der.Set(b)),
			der.Sequence(der.Set(b), der.Set(a)),
		),
		names(
			notChained,
			"C2-case-beyond-ascii",
			"The issuer name differs from the root's in the case of a letter that is not ASCII.",
			cn("é"),
			cn("É"),
		),
		names(notChained, "C2-empty", "The issuer name and the root's name are empty.", der.Sequence(), der.Sequence()),
	}
}

func paths() []definition {
	root := sm2Party("root")
	signer := sm2Party("signer")
	ofLength := func(n int) func() [][]byte {
		return func() [][]byte {
			issuer := root
			path := [][]byte{root.root()}
			for i := range n - 2 {
				ca := sm2Party(fmt.Sprint("ca ", i+1))
				issuer, path = ca, append(path, issuer.certify(ca, isCA()))
			}

			return append(path, issuer.certify(signer))
		}
	}

	return []definition{
		chain(accepted, "C3-longest", "The path has 6 certificates.", ofLength(6)),
		chain(notChained, "C3-too-long", "The path has 7 certificates.", ofLength(7)),
		chain(
			accepted,
			"C3-key-identifiers",
			"The authority key identifier differs from the root's subject key identifier.",
			func() [][]byte {
				return [][]byte{
					root.certify(root, isCA(), extension(14, false, der.OctetString([]byte{1}))),
					root.certify(signer, extension(35, false, der.Sequence([]byte{0x80, 1, 2}))),
				}
			},
		),
		chain(accepted, "C3-single-signer", "The anchor's certificate is a root and no CA.", func() [][]byte {
			c := signer.certify(signer)
			return [][]byte{c, c}
		}),
		chain(
			notChained,
			"C3-under-single-signer",
			"A root that is no CA has signed the anchor's certificate.",
			func() [][]byte {
				return [][]byte{root.certify(root), root.certify(signer)}
			},
		),
		chain(notChained, "C3-other-key", "The issuer has the root's name and another key.", func() [][]byte {
			return [][]byte{root.root(), sm2Party("other").named(root.name).certify(signer)}
		}),
		chain(notChained, "C3-other-name", "The issuer has the root's key and another name.", func() [][]byte {
			return [][]byte{root.root(), root.named(sm2Party("other").name).certify(signer)}
		}),
	}
}

func constraints() []definition {
	root := sm2Party("root")
	ca := sm2Party("ca 1")
	signer := sm2Party("signer")
	through := func(ofRoot []byte, ca party, ofCA ...[]byte) func() [][]byte {
		return func() [][]byte {
			return [][]byte{root.certify(root, ofRoot), root.certify(ca, ofCA...), ca.certify(signer)}
		}
	}

	signerWith := func(extensions ...[]byte) func() [][]byte {
		return func() [][]byte { return [][]byte{root.root(), root.certify(signer, extensions...)} }
	}

	keyCertSign := extension(15, true, []byte{3, 2, 2, 0x04})
	digitalSignature := extension(15, true, []byte{3, 2, 7, 0x80})
	host := []byte("\x82\x0aexample.cn") // a GeneralName

	return []definition{
		chain(
			accepted,
			"C4-path-length",
			"One CA with keyCertSign is below a root whose path length is 1.",
			through(isCA(1), ca, isCA(0), keyCertSign),
		),
		chain(
			accepted,
			"C4-self-issued",
			"A self-issued CA is below a root whose path length is 0.",
			through(isCA(0), ca.named(root.name), isCA()),
		),
		chain(
			notChained,
			"C4-path-length-exceeded",
			"One CA is below a root whose path length is 0.",
			through(isCA(0), ca, isCA()),
		),
		chain(
			notChained,
			"C4-path-length-of-intermediate",
			"One CA is below an intermediate CA whose path length is 0. The root has no limit.",
			func() [][]byte {
				lower := sm2Party("ca 2")
				return [][]byte{
					root.root(),
					root.certify(ca, isCA(0)),
					ca.certify(lower, isCA()),
					lower.certify(signer),
				}
			},
		),
		chain(
			notChained,
			"C4-no-ca",
			"The issuer of the anchor's certificate has keyCertSign and is no CA.",
			through(isCA(), ca, keyCertSign),
		),
		chain(
			notChained,
			"C4-key-usage",
			"The key usage of a CA lacks keyCertSign.",
			through(isCA(), ca, isCA(), digitalSignature),
		),

		chain(
			accepted,
			"C5-allowed",
			"The anchor's certificate has critical extensions that are allowed, and an unknown one that is not critical.",
			signerWith(
				digitalSignature,
				extension(17, true, der.Sequence(host)),
				extension(32, true, der.Sequence(der.Sequence(der.OID(2, 999, 2)))),
				extension(37, true, der.Sequence(der.OID(1, 3, 6, 1, 5, 5, 7, 3, 36))),
				unknownExtension(false),
			),
		),
		chain(
			notChained,
			"C5-unknown-critical",
			"The anchor's certificate has an unknown critical extension.",
			signerWith(unknownExtension(true)),
		),
		chain(
			notChained,
			"C5-unknown-critical-in-root",
			"The root has an unknown critical extension.",
			func() [][]byte {
				return [][]byte{root.certify(root, isCA(), unknownExtension(true)), root.certify(signer)}
			},
		),
		chain(notChained, "C5-name-constraints", "A CA has name constraints that are not critical.",
			through(isCA(), ca, isCA(), extension(30, false, der.Sequence(der.Tagged(0, der.Sequence(host)))))),
	}
}
