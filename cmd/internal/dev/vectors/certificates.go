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
		func(tbs []byte) []byte { return signMessage(k, tbs).Sig },
	}
}

// nonSM2Party returns a party with an RSA or ECDSA key.
func nonSM2Party(k crypto.Signer, options crypto.SignerOpts, algorithm ...[]byte) party {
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
	return memoize("rsa", func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })
}

func shortRSAKey() *rsa.PrivateKey {
	return memoize("short rsa", func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 1024)) })
}

// rsaParty returns a party that signs with the algorithm 1.2.840.113549.1.1.n.
func rsaParty(n int, options crypto.SignerOpts, parameters []byte) party {
	return nonSM2Party(rsaKey(), options, der.OID(1, 2, 840, 113549, 1, 1, n), parameters)
}

func rsaSHA256() party { return rsaParty(11, crypto.SHA256, asn1.NullBytes) }

func ecdsaParty() party {
	return nonSM2Party(
		must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		crypto.SHA256,
		der.OID(1, 2, 840, 10045, 4, 3, 2),
	)
}

func (p party) withName(name []byte) party {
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

// rootCert returns a self-signed certificate of a CA.
func (p party) rootCert() []byte { return p.certify(p, basicCA()) }

// extension returns the extension 2.5.29.n.
func extension(n int, critical bool, value []byte) []byte {
	return der.Sequence(der.OID(2, 5, 29, n), der.If(critical, der.True()), der.OctetString(value))
}

// unknownExtension returns an extension from the arc for examples.
func unknownExtension(critical bool) []byte {
	return der.Sequence(der.OID(2, 999, 1), der.If(critical, der.True()), der.OctetString(asn1.NullBytes))
}

// basicCA returns the basicConstraints extension of a CA. pathLen is an optional pathLenConstraint.
func basicCA(pathLen ...int) []byte {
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

// withChain gives the last certificate to the default anchor. For each other certificate, it
// inserts an anchor with the role ca before the default anchor.
func withChain(certificates ...[]byte) edit {
	return editValue(func(l *list.List) {
		last := len(certificates) - 1
		l.Anchors[0].Certificate = certificates[last]
		for i, c := range certificates[:last] {
			l.Anchors = slices.Insert(l.Anchors, i, caAnchor(fmt.Sprint("ca-", i+1), c))
		}
	})
}

// chainCase defines a vector that expects code for the default anchor. certificates returns the
// only root, then any CAs, and finally the anchor's certificate. The province may use SM2 and RSA.
func chainCase(code trust.RefusalCode, name, description string, certificates func() [][]byte) definition {
	return defineCase(code, name, description, func(w *world) {
		chain := certificates()
		w.offerNational(accepted, set("roots", chain[:1]), setEntry("algorithms.1", "RS256"))
		w.signList(withChain(chain[1:]...))
		w.offerHead(accepted)
		w.wantAnchorCode(code)
	})
}

func certificateVectors() []definition {
	return slices.Concat(certificateAlgorithms(), issuerNames(), certificatePaths(), certificateConstraints())
}

const notChained = trust.NotChained

func certificateAlgorithms() []definition {
	root := sm2Party("root")
	signer := sm2Party("signer")
	chainFrom := func(issuer party) [][]byte { return [][]byte{issuer.rootCert(), issuer.certify(signer)} }
	return []definition{
		chainCase(accepted, "C1-sm2", "An SM2 root has certified an SM2 key, without extensions.", func() [][]byte {
			return chainFrom(root)
		}),
		chainCase(accepted, "C1-rsa-root", "The root signs with RSA, PKCS #1 v1.5 and SHA-256.", func() [][]byte {
			return chainFrom(rsaSHA256())
		}),
		chainCase(accepted, "C1-pss-root", "The root signs with RSA, PSS and SHA-384.", func() [][]byte {
			sha384 := der.Sequence(der.OID(2, 16, 840, 1, 101, 3, 4, 2, 2), asn1.NullBytes)
			parameters := der.Sequence(
				der.Tagged(0, sha384),
				der.Tagged(1, der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 8), sha384)),
				der.Tagged(2, der.Int(48)),
			)
			return chainFrom(rsaParty(10, &rsa.PSSOptions{Hash: crypto.SHA384, SaltLength: 48}, parameters))
		}),
		chainCase(accepted, "C1-ecdsa-root", "The root signs with ECDSA on P-256 and SHA-256.", func() [][]byte {
			return chainFrom(ecdsaParty())
		}),
		chainCase(accepted, "C1-rsa-key", "The anchor's key is RSA of 2,048 bits.", func() [][]byte {
			return [][]byte{root.rootCert(), root.certify(rsaSHA256())}
		}),
		chainCase(
			trust.OverClaim,
			"C1-short-rsa-key",
			"The anchor's key is RSA of 2,046 bits, so it fits no algorithm.",
			func() [][]byte {
				n := new(big.Int).Rsh(rsaKey().N, 2)
				shortKeyParty := party{
					name: signer.name,
					spki: must(x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: n.SetBit(n, 0, 1), E: 65537})),
				}
				return [][]byte{root.rootCert(), root.certify(shortKeyParty)}
			},
		),
		chainCase(
			trust.OverClaim,
			"C1-ecdsa-key",
			"The anchor's key is ECDSA, so it fits no algorithm.",
			func() [][]byte {
				return [][]byte{root.rootCert(), root.certify(ecdsaParty())}
			},
		),
		chainCase(
			notChained,
			"C1-sha1",
			"The root has signed the anchor's certificate with RSA and SHA-1.",
			func() [][]byte {
				return [][]byte{rsaSHA256().rootCert(), rsaParty(5, crypto.SHA1, asn1.NullBytes).certify(signer)}
			},
		),
		chainCase(notChained, "C1-short-rsa-ca", "The CA above the anchor has an RSA key of 1,024 bits.", func() [][]byte {
			ca := nonSM2Party(shortRSAKey(), crypto.SHA256, der.OID(1, 2, 840, 113549, 1, 1, 11), asn1.NullBytes)
			return [][]byte{root.rootCert(), root.certify(ca, basicCA()), ca.certify(signer)}
		}),
		chainCase(malformed, "C1-trailing-byte", "A byte follows the anchor's certificate.", func() [][]byte {
			return [][]byte{root.rootCert(), append(root.certify(signer), 0)}
		}),
		chainCase(
			malformed,
			"C1-extension-twice",
			"The anchor's certificate has basicConstraints twice.",
			func() [][]byte {
				return [][]byte{root.rootCert(), root.certify(signer, extension(19, true, der.Sequence()), basicCA())}
			},
		),
	}
}

func issuerNames() []definition {
	nameCase := func(code trust.RefusalCode, name, description string, subject, issuer []byte) definition {
		return chainCase(code, name, description, func() [][]byte {
			root := sm2Party("root")
			return [][]byte{root.withName(subject).rootCert(), root.withName(issuer).certify(sm2Party("signer"))}
		})
	}

	cn := func(text string) []byte { return commonName(utf8String(text)) }
	cnAttr := attribute(3, utf8String("a"))
	orgAttr := attribute(10, utf8String("b"))
	return []definition{
		nameCase(accepted, "C2-case-and-space",
			"The issuer name differs from the root's in string type, letter case and white space.",
			cn("example ca"), commonName(der.Element(asn1.TagPrintableString, []byte(" Example  CA ")))),
		nameCase(accepted, "C2-bmp-string", "The issuer name is a BMPString, and the root's a UTF8String.",
			cn("根A"), commonName(der.Element(asn1.TagBMPString, []byte{0x68, 0x39, 0, 'a'}))),
		nameCase(accepted, "C2-order-within-rdn",
			"The issuer name has the attributes of an RDN in another order, and an empty RDN.",
			der.Sequence(der.Set(cnAttr, orgAttr)), der.Sequence(der.Set(), der.Set(orgAttr, cnAttr))),
		nameCase(notChained, "C2-order-of-rdns", "The issuer name has the root's RDNs in another order.",
			der.Sequence(der.Set(cnAttr), der.Set(orgAttr)), der.Sequence(der.Set(orgAttr), der.Set(cnAttr))),
		nameCase(notChained, "C2-case-beyond-ascii",
			"The issuer name differs from the root's in the case of a letter that is not ASCII.", cn("é"), cn("É")),
		nameCase(notChained, "C2-empty", "The issuer name and the root's name are empty.",
			der.Sequence(), der.Sequence()),
	}
}

func certificatePaths() []definition {
	root := sm2Party("root")
	signer := sm2Party("signer")
	pathOfLength := func(n int) func() [][]byte {
		return func() [][]byte {
			issuer := root
			path := [][]byte{root.rootCert()}
			for i := range n - 2 {
				ca := sm2Party(fmt.Sprint("ca ", i+1))
				issuer, path = ca, append(path, issuer.certify(ca, basicCA()))
			}

			return append(path, issuer.certify(signer))
		}
	}

	return []definition{
		chainCase(accepted, "C3-longest", "The path has 6 certificates.", pathOfLength(6)),
		chainCase(notChained, "C3-too-long", "The path has 7 certificates.", pathOfLength(7)),
		chainCase(
			accepted,
			"C3-key-identifiers",
			"The authority key identifier differs from the root's subject key identifier.",
			func() [][]byte {
				return [][]byte{
					root.certify(root, basicCA(), extension(14, false, der.OctetString([]byte{1}))),
					root.certify(signer, extension(35, false, der.Sequence([]byte{0x80, 1, 2}))),
				}
			},
		),
		chainCase(accepted, "C3-single-signer", "The anchor's certificate is a root and no CA.", func() [][]byte {
			c := signer.certify(signer)
			return [][]byte{c, c}
		}),
		chainCase(
			notChained,
			"C3-under-single-signer",
			"A root that is no CA has signed the anchor's certificate.",
			func() [][]byte {
				return [][]byte{root.certify(root), root.certify(signer)}
			},
		),
		chainCase(notChained, "C3-other-key", "The issuer has the root's name and another key.", func() [][]byte {
			return [][]byte{root.rootCert(), sm2Party("other").withName(root.name).certify(signer)}
		}),
		chainCase(notChained, "C3-other-name", "The issuer has the root's key and another name.", func() [][]byte {
			return [][]byte{root.rootCert(), root.withName(sm2Party("other").name).certify(signer)}
		}),
	}
}

func certificateConstraints() []definition {
	root := sm2Party("root")
	ca := sm2Party("ca 1")
	signer := sm2Party("signer")
	chainVia := func(rootExtension []byte, ca party, caExtensions ...[]byte) func() [][]byte {
		return func() [][]byte {
			return [][]byte{root.certify(root, rootExtension), root.certify(ca, caExtensions...), ca.certify(signer)}
		}
	}

	signerWith := func(extensions ...[]byte) func() [][]byte {
		return func() [][]byte { return [][]byte{root.rootCert(), root.certify(signer, extensions...)} }
	}

	keyCertSign := extension(15, true, []byte{3, 2, 2, 0x04})
	digitalSignature := extension(15, true, []byte{3, 2, 7, 0x80})
	host := []byte("\x82\x0aexample.cn") // a GeneralName

	return []definition{
		chainCase(accepted, "C4-path-length", "One CA with keyCertSign is below a root whose path length is 1.",
			chainVia(basicCA(1), ca, basicCA(0), keyCertSign)),
		chainCase(accepted, "C4-self-issued", "A self-issued CA is below a root whose path length is 0.",
			chainVia(basicCA(0), ca.withName(root.name), basicCA())),
		chainCase(notChained, "C4-path-length-exceeded", "One CA is below a root whose path length is 0.",
			chainVia(basicCA(0), ca, basicCA())),
		chainCase(
			notChained,
			"C4-path-length-of-intermediate",
			"One CA is below an intermediate CA whose path length is 0. The root has no limit.",
			func() [][]byte {
				lowerCA := sm2Party("ca 2")
				return [][]byte{
					root.rootCert(),
					root.certify(ca, basicCA(0)),
					ca.certify(lowerCA, basicCA()),
					lowerCA.certify(signer),
				}
			},
		),
		chainCase(notChained, "C4-no-ca", "The issuer of the anchor's certificate has keyCertSign and is no CA.",
			chainVia(basicCA(), ca, keyCertSign)),
		chainCase(notChained, "C4-key-usage", "The key usage of a CA lacks keyCertSign.",
			chainVia(basicCA(), ca, basicCA(), digitalSignature)),

		chainCase(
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
		chainCase(notChained, "C5-unknown-critical", "The anchor's certificate has an unknown critical extension.",
			signerWith(unknownExtension(true))),
		chainCase(
			notChained,
			"C5-unknown-critical-in-root",
			"The root has an unknown critical extension.",
			func() [][]byte {
				return [][]byte{root.certify(root, basicCA(), unknownExtension(true)), root.certify(signer)}
			},
		),
		chainCase(notChained, "C5-name-constraints", "A CA has name constraints that are not critical.",
			chainVia(basicCA(), ca, basicCA(), extension(30, false, der.Sequence(der.Tagged(0, der.Sequence(host)))))),
	}
}
