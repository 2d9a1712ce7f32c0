package province

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// FingerprintPrefix precedes the SM3 digest of a certificate in a spreadsheet.
const FingerprintPrefix = "sm3:"

// RenewOptions are the options of RenewAnchor. They have the same meaning as in AnchorSpec.
type RenewOptions struct {
	Force bool
}

// RenewAnchor lists the certificate in file as a new anchor with the terms of anchor id, which
// stays for the credentials that it issued. If the certificate is already listed, its anchor is
// recorded as the renewal instead. See CheckRenewable for the refusals. The results are as for
// ImportAnchor.
func (l *TrustList) RenewAnchor(id string, file []byte, opts RenewOptions, now trust.Time) ([]ImportResult, error) {
	if err := l.checkHasNationalList(); err != nil {
		return nil, err
	}

	cert, otherCerts, err := readChain(file)
	if err != nil {
		return nil, err
	}

	old, err := l.findRenewedAnchor(id)
	if err != nil {
		return nil, err
	}

	if err := old.CheckRenewable(cert, opts.Force, now); err != nil {
		return nil, err
	}

	spec := l.InheritTerms(old, cert)
	spec.Force = opts.Force
	spec.renewedID = old.ID
	if listed := l.Draft.findListedRenewal(old, cert); listed != nil && l.Draft.findAnchor(spec.ID) == nil {
		spec.ID = listed.ID
	}

	return l.importWithCAs(spec, otherCerts, now)
}

// findListedRenewal returns the anchor that already has cert for the authority and roles of old, or nil.
func (d *Draft) findListedRenewal(old *ListedSigner, cert *certs.Certificate) *list.Anchor {
	for _, anchor := range d.AnchorsOf(old.Authority) {
		if !bytes.Equal(anchor.Certificate, cert.Raw) || !slices.Equal(anchor.Roles, old.Roles) {
			continue
		}

		// If the old certificate is listed twice on different terms, each anchor needs its own renewal.
		renewed := d.findAnchor(anchor.RenewedID())
		if renewed == nil || renewed.ID == old.ID || !bytes.Equal(renewed.Certificate, old.Certificate.Raw) {
			return anchor
		}
	}

	return nil
}

func (l *TrustList) findRenewedAnchor(id string) (*ListedSigner, error) {
	anchor := l.Draft.findAnchor(id)
	if anchor == nil {
		return nil, fmt.Errorf("renewing an anchor: unknown id %.70q; `hutong province anchor list` shows the valid ids",
			id)
	}

	return l.parseSigner(anchor)
}

// CheckRenewable fails unless s is granted and cert is a different certificate. Unless force is set,
// cert must also be unexpired, and name an authority or have the same subject.
func (s *ListedSigner) CheckRenewable(cert *certs.Certificate, force bool, now trust.Time) error {
	switch {
	case s.Status != list.Granted:
		return fmt.Errorf("renewing anchor %s: the anchor is %s; grant it again, or import the certificate with terms of its own",
			s.ID, s.Status)
	case cert.Digest() == s.Certificate.Digest():
		return fmt.Errorf("renewing anchor %s: the anchor already has this certificate", s.ID)
	case force:
	case cert.NotAfter < now:
		return trust.Refuse(trust.Contradiction, "the new certificate expired at %s", cert.NotAfter)
	case review.OwnerOf(cert).Code == "" && cert.Subject() != s.Certificate.Subject():
		return trust.Refuse(trust.Contradiction,
			"subject mismatch: the new certificate is for %s, but the old one is for %s; if this is intended, add --force",
			cert.SubjectText, s.Certificate.SubjectText)
	}

	return nil
}

// InheritTerms returns an anchor for cert with all the terms of old, but with the CRL addresses of
// cert. Status keys count for the whole authority, so they stay with the old anchor.
func (l *TrustList) InheritTerms(old *ListedSigner, cert *certs.Certificate) AnchorSpec {
	spec := AnchorSpec{
		Certificate: cert,
		ID:          ProposeAnchorID(fingerprintSuffixPattern.ReplaceAllString(old.ID, ""), cert),
		Name:        old.Name,
		Authority:   old.Authority,
		Subjects:    old.Subjects,
		AnchorGrant: AnchorGrant{
			Types:             old.CredentialTypes,
			Roles:             old.Roles,
			Formats:           old.Formats,
			StatusSigner:      old.StatusSigner,
			HeartbeatInterval: old.StatusCoverage.Interval,
		},
		coveredSince: old.StatusCoverage.Since,
		predecessor:  old,
	}
	if !l.skipsCRLs(old) {
		spec.CRLAddresses = l.UsableCRLAddresses(cert)
	}

	return spec
}

// skipsCRLs reports whether the operator chose not to fetch the CRL that the certificate names.
func (l *TrustList) skipsCRLs(s *ListedSigner) bool {
	return len(l.omittedCRLAddresses(s.Anchor)) > 0
}

// resolveRenewal returns the anchors that a spec with Renews stands for, at least one.
func (x *SignerIndex) resolveRenewal(row AnchorSpec, now trust.Time) ([]AnchorSpec, error) {
	if fingerprint, isShared := strings.CutPrefix(row.Renews, FingerprintPrefix); isShared {
		return x.resolveSharedRenewal(row, fingerprint, now)
	}

	old, err := x.trustList.findRenewedAnchor(row.Renews)
	if err != nil {
		return nil, err
	}

	spec, err := x.buildRenewal(old, row, now)
	if err != nil {
		return nil, err
	}

	spec.ID = cmp.Or(row.ID, spec.ID)
	spec.Name = cmp.Or(row.Name, spec.Name)
	spec.CRLAddresses = row.CRLAddresses
	return []AnchorSpec{spec}, nil
}

// resolveSharedRenewal renews a platform's certificate for its authorities, each on its own terms.
func (x *SignerIndex) resolveSharedRenewal(row AnchorSpec, fingerprint string, now trust.Time) ([]AnchorSpec, error) {
	digest, err := trust.ParseDigest(fingerprint)
	if err != nil {
		return nil, fmt.Errorf("column renews: %w", err)
	}

	var specs []AnchorSpec
	usedIDs := map[string]bool{}
	for _, old := range x.byDigest[digest] {
		if !slices.Equal(rolesOrIssuer(old.Roles), rolesOrIssuer(row.Roles)) ||
			!x.CanRenewWithOthers(old, row.Certificate) {
			continue
		}

		spec, err := x.buildRenewal(old, row, now)
		if err != nil {
			return nil, err
		}

		if !x.trustList.skipsCRLs(old) {
			spec.CRLAddresses = row.CRLAddresses
		}

		if listed := x.FindRenewal(old, row.Certificate); listed != nil {
			if usedIDs[listed.ID] {
				continue
			}

			spec = x.trustList.describeUnchanged(listed)
		} else if usedIDs[spec.ID] { // the old ids differ only in what looks like a fingerprint
			spec.ID = ProposeAnchorID(old.ID, row.Certificate)
		}

		usedIDs[spec.ID] = true
		specs = append(specs, spec)
	}

	if len(specs) == 0 {
		return nil, errors.New("column renews: no anchor with this fingerprint and role can be renewed; write the spreadsheet again with --sheet")
	}

	return specs, nil
}

// describeUnchanged returns the spec whose import leaves s as it is.
func (l *TrustList) describeUnchanged(s *ListedSigner) AnchorSpec {
	spec := l.InheritTerms(s, s.Certificate)
	spec.ID = s.ID
	spec.CRLAddresses = s.CRLs
	spec.GrantedSince = s.GrantedSince()
	return spec
}

// buildRenewal returns the anchor that renews old with the certificate of row. It fails if row asks
// for different terms, because somebody who has narrowed a row must not get the wider grant.
func (x *SignerIndex) buildRenewal(old *ListedSigner, row AnchorSpec, now trust.Time) (AnchorSpec, error) {
	if err := old.CheckRenewable(row.Certificate, row.Force, now); err != nil {
		return AnchorSpec{}, err
	}

	spec := x.trustList.InheritTerms(old, row.Certificate)
	row.replaceProposedStatusTerms(spec.AnchorGrant)
	keepsTerms := cmp.Or(row.Authority, spec.Authority) == spec.Authority &&
		isEmptyOrSameSet(row.Roles, spec.Roles) &&
		isEmptyOrSameSet(row.Types, spec.Types) &&
		isEmptyOrSameSet(row.Formats, spec.Formats) &&
		row.hasStatusTermsOf(spec.AnchorGrant)
	if !keepsTerms {
		return AnchorSpec{}, fmt.Errorf("the terms in the row differ from those of anchor %s, which a renewal keeps; write the spreadsheet again with --sheet, or clear the column renews",
			old.ID)
	}

	spec.Force = row.Force
	spec.renewedID = old.ID
	spec.GrantedSince = row.GrantedSince
	spec.isSuccessor = x.trustList.checkSuccessor(x.pool, old.Certificate, row.Certificate) == nil
	return spec, nil
}

func isEmptyOrSameSet[T cmp.Ordered](values, want []T) bool {
	return len(values) == 0 || slices.Equal(slices.Sorted(slices.Values(values)), slices.Sorted(slices.Values(want)))
}

// reviewRenewedCRLs warns if the nodes, which fetch the CRL of old, may not get that of its renewal.
func (x *draftIndex) reviewRenewedCRLs(result *ImportResult, old *ListedSigner) {
	for _, address := range old.CRLs {
		if !slices.Contains(old.Certificate.CRLAddresses(), address) && !slices.Contains(result.Anchor.CRLs, address) {
			result.warn("anchor %s fetches a CRL from %s, which its certificate does not name; check whether the new certificate needs such an address too",
				old.ID, address)
		}
	}

	if len(old.CRLs) > 0 && len(result.Anchor.CRLs) == 0 {
		result.warn("anchor %s has a CRL address, but its renewal has none; ask the CA for an address", old.ID)
	}

	for _, text := range result.Anchor.CRLs {
		if address, err := crladdress.Parse(text); err == nil && !x.crlServers()[address.HostPort] {
			result.warn("the CRL server %s is new; check that the nodes can reach it", address.HostPort)
		}
	}
}

// crlServerSet returns the servers, as host:port, from which the nodes fetch CRLs.
func (d *Draft) crlServerSet() map[string]bool {
	servers := map[string]bool{}
	for i := range d.Anchors {
		for _, text := range d.Anchors[i].CRLs {
			if address, err := crladdress.Parse(text); err == nil {
				servers[address.HostPort] = true
			}
		}
	}

	return servers
}
