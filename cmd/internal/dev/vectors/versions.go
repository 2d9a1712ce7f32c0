package main

import (
	"crypto"
	"encoding/asn1"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// formatVersionVectors covers the differences between the format versions.
func formatVersionVectors() []definition {
	return slices.Concat(
		version1Boundaries(),
		forVersion2(slices.Concat(version2Forms(), versionChanges(), markedAnchors(), markChanges(), markedSigners())),
	)
}

// forVersion2 puts vectors into the directory for readers that implement format version 2. Their
// national lists must still state that version.
func forVersion2(definitions []definition) []definition {
	for i, d := range definitions {
		definitions[i].steps = func(w *world) {
			w.readerVersion = 2
			d.steps(w)
		}
	}

	return definitions
}

func inVersion(version int) edit { return set("policy.formatVersion", version) }

// withGrant allows Shanghai to list its own single signers.
func withGrant() edit { return setEntry("singleSigners", true) }

// version2WithGrant edits a first national list so that marked anchors count.
func version2WithGrant() edit { return combine(inVersion(2), withGrant()) }

func withoutGrant() edit { return drop("provinces.0.singleSigners") }

// withMark marks the first anchor as a single signer.
func withMark() edit { return setAnchor("single", true) }

// withUnchainedCert gives the first anchor a certificate from a CA that no list has.
func withUnchainedCert(subject party, extensions ...[]byte) edit {
	return withChain(sm2Party("private ca").certify(subject, extensions...))
}

// withAuthorityCount gives Shanghai count authority patterns. Region codes are the shortest ones.
func withAuthorityCount(count int) edit {
	patterns := make([]string, count)
	for i := range patterns {
		patterns[i] = fmt.Sprintf("33%04d", i)
	}

	return setEntry("authorities", patterns)
}

// withCatalogueSize gives a national list a catalogue of count short entries.
func withCatalogueSize(count int) edit {
	catalogue := make(national.Catalogue, count)
	for i := range catalogue {
		catalogue[i] = national.CredentialType{Code: fmt.Sprintf("%04d", i), NameZH: "a", DefinedBy: "a"}
	}

	return set("catalogue", catalogue)
}

// version1Boundaries shows that version 1 has none of the additions of version 2. The limit on roots
// is in nationalForms.
func version1Boundaries() []definition {
	return []definition{
		firstNational(accepted, "N1-1024-authorities", "An entry has 1,024 patterns of authorities.",
			withAuthorityCount(1024)),
		firstNational(malformed, "N1-1025-authorities", "Under version 1, an entry has 1,025 patterns of authorities.",
			withAuthorityCount(1025)),
		firstNational(accepted, "N1-2048-catalogue-entries", "The catalogue has 2,048 entries.",
			withCatalogueSize(2048)),
		firstNational(malformed, "N1-2049-catalogue-entries", "Under version 1, the catalogue has 2,049 entries.",
			withCatalogueSize(2049)),
		firstNational(malformed, "N1-grant-in-version-1", "Under version 1, an entry has singleSigners.", withGrant()),
		firstNational(malformed, "N1-version-1001", "The version in force is 1,001.", inVersion(1001)),
		firstList(malformed, "T1-mark-in-version-1", "Under version 1, an anchor has single.", withMark()),
	}
}

func version2Forms() []definition {
	version2 := inVersion(2)
	listCase := func(code trust.RefusalCode, name, description string, listEdit edit) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted, version2WithGrant())
			w.signList(listEdit)
			w.offerHead(code)
			w.wantFreshIf(code)
		})
	}

	return []definition{
		firstNational(accepted, "N1-256-roots", "A list has 256 roots.", version2, withRootCount(256)),
		firstNational(malformed, "N1-257-roots", "A list has 257 roots.", version2, withRootCount(257)),
		firstNational(accepted, "N1-4096-authorities", "An entry has 4,096 patterns of authorities.",
			version2, withAuthorityCount(4096)),
		firstNational(malformed, "N1-4097-authorities", "An entry has 4,097 patterns of authorities.",
			version2, withAuthorityCount(4097)),
		firstNational(accepted, "N1-4096-catalogue-entries", "The catalogue has 4,096 entries.",
			version2, withCatalogueSize(4096)),
		firstNational(malformed, "N1-4097-catalogue-entries", "The catalogue has 4,097 entries.",
			version2, withCatalogueSize(4097)),
		firstNational(accepted, "N1-grant", "An entry has singleSigners.", version2WithGrant()),
		listCase(accepted, "T1-mark", "An anchor has single.", withMark()),

		firstNational(malformed, "J2-grant-false", "The optional singleSigners is false.",
			version2, setEntry("singleSigners", false)),
		listCase(malformed, "J2-mark-false", "The optional single is false.", setAnchor("single", false)),
		firstNational(trust.UnsupportedVersion, "J7-national-list",
			"A national list that puts version 2 in force also has the formatVersion 2.",
			version2, set("formatVersion", 2)),
		listCase(trust.UnsupportedVersion, "J7-trust-list", "Under version 2, a trust list has the formatVersion 2.",
			set("formatVersion", 2)),
	}
}

func versionChanges() []definition {
	// prematureUse defines a vector whose second list raises the version and already needs it. The
	// marked trust list that follows shows that version 1 is still in force.
	prematureUse := func(name, description string, use edit) definition {
		return refused(name, description, func(w *world) {
			w.offerDefaults()
			w.offerNational(malformed, inVersion(2), use)
			w.signList(withMark())
			w.offerHead(malformed)
			w.wantStanding("fresh")
		})
	}

	return []definition{
		passes("F4-raise", "A second national list puts version 2 in force, and the next head is accepted.",
			func(w *world) {
				w.offerDefaults()
				w.offerNational(accepted, inVersion(2))
				w.offerHead(accepted)
				w.wantStanding("fresh")
			}),
		nextNational(accepted, "F4-raise-at-limit",
			"The list that raises the version has 1,024 patterns of authorities.",
			inVersion(2), withAuthorityCount(1024)),
		prematureUse("F4-raise-with-grant", "The list that raises the version has singleSigners.", withGrant()),
		prematureUse("F4-raise-with-roots", "The list that raises the version has 65 roots.", withRootCount(65)),
		prematureUse("F4-raise-with-authorities", "The list that raises the version has 1,025 patterns of authorities.",
			withAuthorityCount(1025)),
		prematureUse("F4-raise-with-catalogue", "The list that raises the version has 2,049 entries in its catalogue.",
			withCatalogueSize(2049)),
		passes("F4-after-raise", "The list after the one that raises the version has singleSigners and 65 roots.",
			func(w *world) {
				w.offerDefaults()
				w.offerNational(accepted, inVersion(2))
				w.offerNational(accepted, withGrant(), withRootCount(65))
				w.signList(withUnchainedCert(sm2Party("signer")), withMark())
				w.offerHead(accepted)
				w.wantAnchorCode(accepted)
			}),
		firstNational(accepted, "F4-first-list", "The pinned list has the sequence 7, version 2 and singleSigners.",
			version2WithGrant(), set("sequence", 7), set("previous", someDigest)),
		refused("N11-rival-of-version-2",
			"Under version 1, a second list 2 with version 2 and singleSigners proves a fork.",
			func(w *world) {
				w.offerDefaults()
				rival := w.signNational(version2WithGrant())
				w.offerNational(accepted)
				w.offerSignedNational(trust.Equivocation, rival)
				w.wantStanding("stale")
			}),
		refused("N8-version", "The next list lowers the version in force from 2 to 1.", func(w *world) {
			w.offerNational(accepted, inVersion(2))
			w.offerHead(accepted)
			w.offerNational(trust.Rollback, inVersion(1))
			w.wantStanding("fresh")
		}),
		refused("F4-version-3",
			"A national list puts version 3 in force. The reader accepts it, but no further head or list.",
			func(w *world) {
				w.offerNational(accepted, version2WithGrant())
				w.offerHead(accepted)
				w.offerNational(accepted, inVersion(3))
				w.offerHead(trust.NotReady)
				w.offerNational(trust.NotReady)
				w.wantUnavailable()
			}),
		refused("V1-version-3-in-force", "The national list has put version 3 in force.",
			wantUnknown("verifier-not-ready", func(s *scenario) {
				s.nationalEdits = []edit{inVersion(2)}
				s.publish()
				s.offerNational(accepted, inVersion(3))
			})),
	}
}

func markedAnchors() []definition {
	const overClaim = trust.OverClaim
	privateCA := sm2Party("private ca")
	signer := sm2Party("signer")
	granted := version2WithGrant()
	unchained := withUnchainedCert(signer)
	marked := combine(unchained, withMark())

	// besideMarked defines a vector in which the first anchor is marked, and a second one is not.
	besideMarked := func(name, description string, markedCert, unmarkedCert []byte) definition {
		return refused(name, description, func(w *world) {
			w.offerNational(accepted, granted)
			w.signList(secondAnchor("police-2"), set("anchors.1.certificate", unmarkedCert),
				withChain(markedCert), withMark())
			w.offerHead(accepted)
			w.wantAnchor("police-2", vector.Rejected, notChained)
		})
	}

	// keyCase defines a vector whose marked anchor has a key that is not SM2. Such keys are slow to
	// generate, so subject is called only when the vector is built.
	keyCase := func(code trust.RefusalCode, name, description string, entryEdit edit, subject func() party) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted, granted, entryEdit)
			w.signList(withUnchainedCert(subject()), withMark())
			w.offerHead(accepted)
			w.wantAnchorCode(code)
		})
	}

	allowRSA := setEntry("algorithms.1", "RS256")
	return []definition{
		anchorCase(contradiction, "T6-marked-ca", "A marked anchor is a CA.",
			granted, withChain(privateCA.rootCert()), withMark()),
		anchorCase(contradiction, "T6-marked-root", "A marked anchor is a CA and one of the roots.",
			combine(granted, set("roots.1", privateCA.rootCert())), withChain(privateCA.rootCert()), withMark()),

		anchorCase(accepted, "T7-grant", "An anchor is marked, and the entry has singleSigners.", granted, marked),
		anchorCase(overClaim, "T7-no-grant", "An anchor is marked, and the entry does not have singleSigners.",
			inVersion(2), marked),
		anchorCase(overClaim, "T7-no-grant-with-path",
			"A marked anchor has a path to a root, and the entry does not have singleSigners.",
			inVersion(2), withMark()),
		refused("T7-grant-of-other-province", "An anchor is marked, and only another province has singleSigners.",
			func(w *world) {
				w.admitProvince(zhejiang)
				w.offerNational(accepted, inVersion(2), set("provinces.1.singleSigners", true))
				w.signList(marked)
				w.offerHead(accepted)
				w.wantAnchorCode(overClaim)
			}),
		anchorCase(overClaim, "T7-marked-other-home", "The credit code of a marked issuer has another home.",
			granted, marked, setAnchor("authority", trusttest.AuthorityCode(zhejiang, 1))),
		anchorCase(overClaim, "T7-marked-type", "A marked anchor has a type that the entry does not grant.",
			combine(granted, setEntry("types.0", credentialType)), marked, setAnchor("credentialTypes.1", "A")),
		keyCase(accepted, "T7-marked-rsa-key", "A marked anchor's key is RSA, and the entry has RS256.",
			allowRSA, rsaSHA256),
		keyCase(overClaim, "T7-marked-algorithm", "A marked anchor's key is RSA, and the entry has only SM2.",
			combine(), rsaSHA256),
		keyCase(overClaim, "T7-marked-short-key",
			"A marked anchor's key is RSA of 1,024 bits, and the entry has RS256.",
			allowRSA, func() party {
				return nonSM2Party(shortRSAKey(), crypto.SHA256, der.OID(1, 2, 840, 113549, 1, 1, 11), asn1.NullBytes)
			}),

		passes("T8-marked-signature-unchecked", "A marked anchor's certificate is signed with RSA and SHA-1.",
			func(w *world) {
				w.offerNational(accepted, granted)
				w.signList(withChain(rsaParty(5, crypto.SHA1, asn1.NullBytes).certify(signer)), withMark())
				w.offerHead(accepted)
				w.wantAnchorCode(accepted)
			}),
		anchorCase(notChained, "T8-unmarked", "An anchor has no path and no mark, and the entry has singleSigners.",
			granted, unchained),
		besideMarked("T8-mark-of-other-anchor", "An unmarked anchor has the certificate of a marked one.",
			privateCA.certify(signer), privateCA.certify(signer)),
		besideMarked("T8-under-marked-signer", "A marked single signer has certified an unmarked anchor.",
			privateCA.certify(signer), signer.certify(sm2Party("other"))),
		besideMarked("T8-under-marked-ca", "A marked CA, which is rejected, has certified an unmarked anchor.",
			privateCA.rootCert(), privateCA.certify(signer)),

		anchorCase(accepted, "C5-marked-extension", "A marked anchor has an unknown extension that is not critical.",
			granted, withUnchainedCert(signer, unknownExtension(false)), withMark()),
		anchorCase(notChained, "C5-marked-critical-extension", "A marked anchor has an unknown critical extension.",
			granted, withUnchainedCert(signer, unknownExtension(true)), withMark()),
	}
}

// markChanges covers later lists that change whether an anchor counts.
func markChanges() []definition {
	signer := sm2Party("signer")
	granted := version2WithGrant()
	unchained := withUnchainedCert(signer)
	marked := combine(unchained, withMark())
	otherRoot := set("roots.0", sm2Party("root").rootCert())

	// change defines a vector that offers the first lists, and then whatever next offers.
	change := func(
		code trust.RefusalCode,
		name, description string,
		nationalEdit, listEdit edit,
		next func(*world),
	) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted, nationalEdit)
			w.signList(listEdit)
			w.offerHead(accepted)
			next(w)
			w.wantAnchorCode(code)
		})
	}

	thenNational := func(e edit) func(*world) { return func(w *world) { w.offerNational(accepted, e) } }
	thenList := func(e edit) func(*world) {
		return func(w *world) {
			w.signList(e)
			w.offerHead(accepted)
		}
	}

	return []definition{
		change(accepted, "T7-grant-added", "The next national list adds the singleSigners that a marked anchor needs.",
			inVersion(2), marked, thenNational(withGrant())),
		change(trust.OverClaim, "T7-grant-withdrawn", "The next national list omits singleSigners.",
			granted, marked, thenNational(withoutGrant())),
		change(accepted, "T7-grant-withdrawn-unmarked",
			"The next national list omits singleSigners, and an unmarked anchor with a path still counts.",
			granted, combine(), thenNational(withoutGrant())),
		change(notChained, "T8-root-removed",
			"The next national list omits the root of an unmarked anchor, and the entry has singleSigners.",
			granted, combine(), thenNational(otherRoot)),
		change(notChained, "T8-single-root-removed",
			"The next national list omits an unmarked anchor's own certificate, and the entry has singleSigners.",
			combine(granted, set("roots.1", sm2Party("private ca").certify(signer))), unchained,
			thenNational(drop("roots.1"))),
		change(accepted, "T8-marked-root-removed",
			"The next national list omits the root that certified a marked anchor.",
			granted, withMark(), thenNational(otherRoot)),
		change(accepted, "T8-mark-added", "The next trust list marks an anchor that has no path.",
			granted, unchained, thenList(withMark())),
		change(notChained, "T8-mark-removed", "The next trust list omits the mark of an anchor that has no path.",
			granted, marked, thenList(drop("anchors.0.single"))),
	}
}

// useMarkedAnchor marks the default anchor, under the grant, and gives it a certificate from a CA
// that no list has.
func (s *scenario) useMarkedAnchor(t certs.Template) *certs.Certificate {
	s.nationalEdits = append(s.nationalEdits, version2WithGrant())
	s.anchor().Single = true
	caKey := key("private ca")
	caCert := selfSignedCert(certs.Template{CommonName: "private ca", IsCA: true}, caKey)
	return s.recertify(&trusttest.CA{Certificate: caCert, Key: caKey}, t)
}

// markedSigners covers verdicts on the credentials of marked anchors.
func markedSigners() []definition {
	const serverAuth = "1.3.6.1.5.5.7.3.1"
	withCert := func(t certs.Template) func(*scenario) { return func(s *scenario) { s.useMarkedAnchor(t) } }
	return []definition{
		passes("V2-marked", "The signer is a marked anchor without a path to a root.",
			wantValid(withCert(certs.Template{}))),
		passes("V2-ofd-marked", "A marked anchor without a path to a root has sealed an OFD licence.",
			wantValid(func(s *scenario) {
				s.useMarkedAnchor(certs.Template{})
				s.showOFD(s.listedSigner(), "证照标识", defaultIdentifier, "有效期截止日期", "长期")
			})),
		refused("V4-unmarked", "The anchor has no path and no mark, and the entry has singleSigners.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				s.useMarkedAnchor(certs.Template{})
				s.anchor().Single = false
			})),
		refused("V4-grant-withdrawn", "The signer is a marked anchor, and the next national list omits singleSigners.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				s.useMarkedAnchor(certs.Template{})
				s.publish()
				s.offerNational(accepted, withoutGrant())
			})),
		refused("V4-root-removed", "The next national list omits the signer's root, and the entry has singleSigners.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				s.nationalEdits = []edit{version2WithGrant()}
				s.publish()
				s.offerNational(accepted, set("roots.0", sm2Party("root").rootCert()))
			})),
		passes("V5-marked-usage", "A marked anchor has only the purpose serverAuth.",
			wantNote("note", withCert(certs.Template{ExtendedKeyUsage: []string{serverAuth}}))),
		refused("V5-marked-expired", "The time of issue is a second after a marked anchor's certificate has expired.",
			wantInvalid("improperly-issued", withCert(certs.Template{NotAfter: timeOfIssue - 1}))),
		passes("V5-marked-only-path",
			"A listed CA has certified a marked anchor, and expired before the time of issue.",
			wantValid(func(s *scenario) {
				s.nationalEdits = []edit{version2WithGrant()}
				s.anchor().Single = true
				s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1})
			})),
		refused("V13-marked-revoked", "The authority has revoked a marked anchor's certificate at the time of issue.",
			wantInvalid("signer-revoked", func(s *scenario) {
				s.log(certificateEvent(s.useMarkedAnchor(certs.Template{}), statusRevoked, timeOfIssue))
			})),
		refused("V13-marked-revoked-by-root",
			"A root has certified a marked anchor, and revoked it at the time of issue.",
			wantInvalid("signer-revoked", func(s *scenario) {
				s.nationalEdits = []edit{version2WithGrant()}
				s.anchor().Single = true
				s.revokeByRoot(s.authority.Certificate, certs.KeyCompromise, timeOfIssue)
			})),
		passes("V14-marked", "A marked anchor's certificate names a CRL, and the anchor has the address.",
			wantNote("note", func(s *scenario) {
				addresses := []string{"http://crl.example.cn/ca.crl"}
				s.useMarkedAnchor(certs.Template{CRLAddresses: addresses})
				s.anchor().CRLs = addresses
			})),
	}
}
