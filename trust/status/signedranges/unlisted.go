package signedranges

import (
	"encoding/pem"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// OnUnlistedSigner returns a Reader that calls report for each intact file whose signer's certificate
// the operator has yet to list for the authority. That includes a renewed certificate for a listed key,
// whose files the Reader accepts. report must be safe for concurrent use if the Reader is shared.
// Any function that r already has is called first.
//
// The certificates are the signer's, followed by those of the CAs and seal makers in the file. They
// omit additional signers, who may be holders. Anybody can make such a file, so they prove nothing.
func (r *Reader) OnUnlistedSigner(report func(certificates []*certs.Certificate)) *Reader {
	clone := *r
	clone.reportUnlisted = func(certificates []*certs.Certificate) {
		if r.reportUnlisted != nil {
			r.reportUnlisted(certificates)
		}

		report(certificates)
	}

	return &clone
}

// unlistedCertificates returns the certificates to report for cred, or nil.
func (r *Reader) unlistedCertificates(cred *credential.Credential, workBudget *budget.Budget) []*certs.Certificate {
	if cred.SealedDocument == nil || cred.HasUnacceptedAlgorithm || cred.IsCopy() || r.namesOtherIssuer(cred) {
		return nil
	}

	listedUntil, isKeyListed := r.expiryByKey[cred.Signer.KeyID()]
	isRenewed := isKeyListed && cred.Signer.NotAfter > listedUntil
	if !isRenewed && r.isSignerListed(cred, workBudget) {
		return nil
	}

	parties, isIntact := cred.SealedDocument.Parties(nil)
	if !isIntact {
		return nil
	}

	certificates := []*certs.Certificate{cred.Signer}
	for _, der := range cred.Chain[1:] {
		if ca, err := certs.Parse(der); err == nil && ca.IsCA {
			certificates = append(certificates, ca)
		}
	}

	for _, party := range parties {
		if party.Role == credential.RoleSealMaker && party.IsCovered {
			certificates = append(certificates, party.Certificate)
		}
	}

	return certificates
}

// EncodeCertificates returns certificates as a PEM file, which `hutong province enrol` reads.
func EncodeCertificates(certificates []*certs.Certificate) (file []byte) {
	for _, cert := range certificates {
		file = append(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}

	return file
}
