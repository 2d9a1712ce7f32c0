package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// This file derives subjects directly from the specification's formulas, so that a mistake in
// package statuslog cannot enter the vectors.

var (
	defaultSubject = subjectOfHandle(defaultHandle)
	anotherSubject = subjectOfHandle(trusttest.Handle{0xff})

	oldSubjectKey = []byte("an earlier subject key, 32 bytes")
	newSubjectKey = []byte("the current subject key 32 bytes")

	defaultAuthority  = trusttest.AuthorityCode(shanghai, 1)
	defaultIdentifier = identifierOf(defaultAuthority)
)

const printedNumber = "JY-2027/0001"

// identifierOf returns a 证照标识 with an authority as its issuer.
func identifierOf(authority string) string { return versionedID(authority, 1) }

func versionedID(authority string, version int) string {
	return must(identifier.NewLicence(credentialType, authority, "A20270001", version)).Text()
}

func subjectOfHandle(h trusttest.Handle) trust.Subject {
	return trust.Subject(sm3.Sum([]byte("hutong/handle/v1\x00"), h[:]))
}

// handleOfIdentifier returns the handle of an identifier, which must be in upper case and have its
// root.
func handleOfIdentifier(subjectKey []byte, id string) trusttest.Handle {
	sum := sm3.HMAC(subjectKey, []byte("hutong/identifier/v1\x00"+id))
	return trusttest.Handle(sum[:16])
}

func subjectOfIdentifier(subjectKey []byte, id string) trust.Subject {
	return subjectOfHandle(handleOfIdentifier(subjectKey, id))
}

func subjectOfCertificate(c *certs.Certificate) trust.Subject {
	return trust.Subject(sm3.Sum([]byte("hutong/certificate/v1\x00"), []byte(c.Issuer()), c.SerialDER))
}

func subjectOfCRL(ca *certs.Certificate) trust.Subject {
	id := ca.KeyID()
	return trust.Subject(sm3.Sum([]byte("hutong/crl/v1\x00"), []byte(ca.Subject()), id[:]))
}

// subjectOfIssuance returns the subject of an issuance. The signature must be in the form r ‖ s.
func subjectOfIssuance(signed, signature []byte) trust.Subject {
	content := sm3.Sum(signed)
	return trust.Subject(sm3.Sum([]byte("hutong/issuance/v1\x00"), content[:], signature))
}

// subjectOfSeal returns the subject of a seal, given its 14-digit esID.
func subjectOfSeal(id string) trust.Subject {
	digest := sm3.Sum([]byte(id))
	return trust.Subject(sm3.Sum([]byte("hutong/seal/v1\x00"), digest[:]))
}

func subjectOfFile(subjectKey []byte, signedRange trust.Digest) trust.Subject {
	return trust.Subject(sm3.HMAC(subjectKey, []byte("hutong/file/v1\x00"), signedRange[:]))
}

// withSubjectKeys makes a trust list name its current subject key, and the earlier ones.
func withSubjectKeys(currentKey []byte, earlierKeys ...[]byte) edit {
	edits := []edit{set("subjectKeyDigest", sm3.Sum(currentKey))}
	var digests []trust.Digest
	for _, k := range earlierKeys {
		digests = append(digests, sm3.Sum(k))
	}

	if digests != nil {
		edits = append(edits, set("earlierSubjectKeys", digests))
	}

	return func(d *draft) { d.apply(edits) }
}
