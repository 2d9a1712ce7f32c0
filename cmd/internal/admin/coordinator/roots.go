package coordinator

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// minFingerprintDigits is the minimum number of hexadecimal digits needed to select a root.
const minFingerprintDigits = 16

// ReadRoots parses a file of certificates in PEM, DER or base64. Each must be a CA that has signed
// its own certificate.
func ReadRoots(file []byte) ([]*certs.Certificate, error) {
	roots, err := certs.ParseFile(file)
	if err != nil {
		return nil, err
	}

	for _, cert := range roots {
		if err := review.CheckNoIdentityNumber(cert); err != nil {
			return nil, err
		}

		if !cert.IsCA {
			return nil, trust.Refuse(trust.Malformed,
				"%q is not a CA certificate; to admit a single signer, use `hutong national root add --single`",
				cert.SubjectText)
		}

		if cert.Issuer() != cert.Subject() {
			return nil, trust.Refuse(trust.Malformed,
				"%q is not a root: its issuer is %q; provinces list the CAs below a root with the role ca",
				cert.SubjectText, cert.IssuerText)
		}

		if err := cert.CheckSignatureFrom(cert); err != nil {
			return nil, trust.Refuse(trust.Malformed, "%q is not a self-signed CA certificate: %v",
				cert.SubjectText, err)
		}
	}

	return roots, nil
}

// ReadSingleSigner parses a file with one end-entity certificate. As a root, such a certificate
// cannot certify others, so it admits one signer without admitting that signer's CA.
func ReadSingleSigner(file []byte) ([]*certs.Certificate, error) {
	certificates, err := certs.ParseFile(file)
	switch {
	case err != nil:
		return nil, err
	case len(certificates) != 1 || certificates[0].IsCA:
		return nil, trust.Refuse(trust.Malformed,
			"--single requires a file with exactly one certificate, which must not be a CA certificate")
	case review.CheckNoIdentityNumber(certificates[0]) != nil:
		return nil, review.ErrIdentityNumber
	case !certificates[0].CanVerify(certs.SM2) && !certificates[0].CanVerify(certs.RS256):
		return nil, trust.Refuse(trust.Malformed,
			"%q has an unsupported key (%s), must be SM2, or RSA with at least 2048 bits",
			certificates[0].SubjectText, certificates[0].KeyType())
	}

	return certificates, nil
}

func (d Draft) maxRoots() int { return national.LimitsOf(d.Policy.FormatVersion).Roots }

// DescribeRootCapacity says how many more roots fit into the draft, followed by a warning if three
// quarters of the places are taken.
func (d Draft) DescribeRootCapacity() []phrase.Text {
	lines := []phrase.Text{phrase.New("Places left for roots and single signers in the national list: %d of %d",
		d.maxRoots()-len(d.Roots), d.maxRoots())}
	if len(d.Roots) >= d.maxRoots()*3/4 {
		lines = append(lines, phrase.New("warning: the places are running out. The whole country shares them, and every renewal of a single signer takes another. Admit the signers' CAs instead, or let provinces list their own single signers; see docs/reference/federation.md."))
	}

	return lines
}

// checkRootCount explains the most common way in which a draft exceeds its format's limits. Building the
// list finds all others.
func (d Draft) checkRootCount() error {
	if len(d.Roots) > d.maxRoots() {
		return trust.Refuse(trust.TooLarge,
			"the national list would have %d roots and single signers, but format version %d allows only %d; admit the root of the signers' CA instead of each signer, or let provinces list their own single signers; see docs/reference/federation.md",
			len(d.Roots), d.Policy.FormatVersion, d.maxRoots())
	}

	return nil
}

// withRoots returns a copy of d with the roots added, skipping duplicates.
func (d Draft) withRoots(roots []*certs.Certificate) Draft {
	d.Roots = slices.Clone(d.Roots)
	for _, root := range roots {
		if !d.hasRoot(root) {
			d.Roots = append(d.Roots, root.Raw)
		}
	}

	return d
}

func (d Draft) hasRoot(root *certs.Certificate) bool {
	return slices.ContainsFunc(d.Roots, func(der []byte) bool { return bytes.Equal(der, root.Raw) })
}

// HasOwnRoot reports whether the draft has a root whose key is the coordinator's. Only then do
// provinces get CA certificates.
func (c *Coordinator) HasOwnRoot() bool { return c.ownRoot != nil && c.Draft.hasRoot(c.ownRoot) }

// IsRootPublished reports whether the last published list has the root.
func (c *Coordinator) IsRootPublished(root *certs.Certificate) bool {
	return c.LastPublished() != nil && Draft{Roots: c.LastPublished().List.Roots}.hasRoot(root)
}

// DraftList returns the unsigned list that the draft yields.
func (c *Coordinator) DraftList(now trust.Time) (*national.Document, error) {
	return c.buildNextList(c.Draft, now, 1)
}

// AddRoots adds the results of ReadRoots or ReadSingleSigner to the draft, skipping those that it
// already contains.
func (c *Coordinator) AddRoots(roots []*certs.Certificate, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	return c.saveDraft(c.Draft.withRoots(roots), now)
}

// FindRoot returns the root of nationalList whose SM3 digest starts with fingerprint. Letter case
// and colons do not matter.
func FindRoot(nationalList *national.Document, fingerprint string) (*certs.Certificate, error) {
	prefix := strings.ToLower(strings.ReplaceAll(fingerprint, ":", ""))
	for _, root := range nationalList.Roots {
		if len(prefix) >= minFingerprintDigits && strings.HasPrefix(root.Digest().String(), prefix) {
			return root, nil
		}
	}

	return nil, fmt.Errorf("the draft has no root %.100q; specify its file, or at least %d digits of a fingerprint from `hutong national root`",
		fingerprint, minFingerprintDigits)
}

// RemoveRoot removes a root from the draft. Its revocations stay, so they apply again if the root
// is added back. Call DependentAnchors first.
func (c *Coordinator) RemoveRoot(root *certs.Certificate, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Roots = slices.DeleteFunc(slices.Clone(draft.Roots), func(der []byte) bool {
		return bytes.Equal(der, root.Raw)
	})
	if len(draft.Roots) == 0 {
		return trust.Refuse(trust.Contradiction, "cannot remove %q, which is the only root; add another root first",
			root.SubjectText)
	}

	return c.saveDraft(draft, now)
}

// DependentAnchors returns the anchors in trustList that count under nationalList but would not
// count without root. They include withdrawn anchors, whose earlier credentials also need the
// certification path. nationalList must include the province of trustList.
func DependentAnchors(
	trustList *list.Document,
	nationalList *national.Document,
	root *certs.Certificate,
) []*list.AcceptedAnchor {
	entry, _ := nationalList.Province(trustList.Province)
	otherRoots := slices.DeleteFunc(slices.Clone(nationalList.Roots), func(c *certs.Certificate) bool {
		return c.Digest() == root.Digest()
	})

	unaffectedIDs := map[string]bool{}
	for _, a := range list.Evaluate(trustList, entry, otherRoots).Anchors {
		unaffectedIDs[a.ID] = true
	}

	return slices.DeleteFunc(
		list.Evaluate(trustList, entry, nationalList.Roots).Anchors,
		func(a *list.AcceptedAnchor) bool {
			return unaffectedIDs[a.ID]
		},
	)
}
