package national

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
)

// DangerousChanges describes the changes from old to new that need special attention: changes to
// roots and revocations, which decide whose certificates count in all provinces; changes to who
// receives live codes; changes that close or rename a credential type; changes to who may list
// single signers; and a higher format version. old may be nil. Diff reports these changes too, among
// all the others. The roots come last, next to the signer's prompt.
func DangerousChanges(old, new *Document) (lines []phrase.Text) {
	if old == nil {
		old = &Document{}
	}

	lines = append(dangerousCatalogueChanges(old.Catalogue, new.Catalogue), dangerousCodeChanges(old, new)...)
	lines = append(lines, dangerousFormatChanges(old, new)...)
	lines = append(lines, dangerousSingleSignerChanges(old, new)...)
	for _, crl := range old.RevokedCertificates {
		for _, oldEntry := range crl.Entries {
			newEntry, ok := new.revocations[certs.CanonicalName(crl.Issuer)][oldEntry.Serial]
			if !ok || newEntry.Merge(oldEntry) != newEntry {
				lines = append(
					lines,
					phrase.New("DANGEROUS: this revocation is removed or becomes less strict: %s",
						revocationLine(crl.Issuer, oldEntry)),
				)
			}
		}
	}

	for _, crl := range new.RevokedCertificates {
		stricterCount := 0
		for _, newEntry := range crl.Entries {
			oldEntry, ok := old.revocations[certs.CanonicalName(crl.Issuer)][newEntry.Serial]
			if !ok || oldEntry.Merge(newEntry) != oldEntry {
				stricterCount++
			}
		}

		if stricterCount > 0 {
			lines = append(
				lines,
				phrase.New("DANGEROUS: new or stricter revocations by the root %s: %d. Credentials below these certificates can become invalid in every province",
					certs.NameText(crl.Issuer), stricterCount),
			)
		}
	}

	for _, root := range subtractCerts(new.Roots, old.Roots) {
		if !root.IsCA {
			lines = append(
				lines,
				phrase.New("DANGEROUS: provinces may list the single signer %s, valid from %s to %s, for which no root vouches. Compare its SM3 fingerprint with the owner's: %s",
					root.SubjectText, root.NotBefore, root.NotAfter, root.Digest()),
			)
			continue
		}

		lines = append(
			lines,
			phrase.New("DANGEROUS: every province will trust the new root %s, valid from %s to %s. Compare its SM3 fingerprint with the owner's: %s",
				root.SubjectText, root.NotBefore, root.NotAfter, root.Digest()),
		)
	}

	for _, root := range subtractCerts(old.Roots, new.Roots) {
		lines = append(
			lines,
			phrase.New("DANGEROUS: the root %s is removed. No credential that depends on it stays valid, in any province",
				root.SubjectText),
		)
	}

	return lines
}

// dangerousFormatChanges describes a higher format version. A first list raises nothing.
func dangerousFormatChanges(old, new *Document) []phrase.Text {
	if old.Sequence == 0 || new.Policy.FormatVersion <= old.Policy.FormatVersion {
		return nil
	}

	return []phrase.Text{
		phrase.New("DANGEROUS: format version %d comes into force everywhere, and can never be lowered. No node, mirror or workstation can go back to a release that does not read it",
			new.Policy.FormatVersion),
	}
}

// dangerousSingleSignerChanges describes the provinces that gain or lose the grant for single signers.
func dangerousSingleSignerChanges(old, new *Document) (lines []phrase.Text) {
	for i := range new.Provinces {
		entry := &new.Provinces[i]
		oldEntry, wasMember := old.Province(entry.Code)
		hadGrant := wasMember && oldEntry.SingleSigners
		switch {
		case entry.SingleSigners && !hadGrant:
			lines = append(
				lines,
				phrase.New("DANGEROUS: %s may list its own single signers. No CA vouches for them, and the national signers no longer see their fingerprints beforehand",
					entry.Code),
			)
		case !entry.SingleSigners && hadGrant:
			lines = append(
				lines,
				phrase.New("DANGEROUS: %s may no longer list its own single signers. No credential that depends on one stays valid, in any province",
					entry.Code),
			)
		}
	}

	return lines
}

func subtractCerts(certificates, toRemove []*certs.Certificate) []*certs.Certificate {
	return slices.DeleteFunc(slices.Clone(certificates), func(c *certs.Certificate) bool {
		return slices.ContainsFunc(
			toRemove,
			func(other *certs.Certificate) bool { return bytes.Equal(c.Raw, other.Raw) },
		)
	})
}

func revocationLine(issuer []byte, r Revocation) phrase.Text {
	return phrase.New("serial %s of %s since %s: %s", r.Serial, certs.NameText(issuer), r.Since, r.Reason)
}

// diffRevocations reports the entries and the CRLs that differ.
func (b *diffBuilder) diffRevocations(old, new []RootCRL) {
	describe := func(rootCRLs []RootCRL) (crls, entries []phrase.Text) {
		for _, crl := range rootCRLs {
			crls = append(
				crls,
				phrase.New("%s, series %s, issued %s", certs.NameText(crl.Issuer), crl.Series.Short(), crl.ThisUpdate),
			)
			for _, r := range crl.Entries {
				entries = append(entries, revocationLine(crl.Issuer, r))
			}
		}

		return crls, entries
	}

	oldCRLs, oldEntries := describe(old)
	newCRLs, newEntries := describe(new)
	b.add(phrase.DiffSets("CRL of the root", oldCRLs, newCRLs)...)
	b.add(phrase.DiffSets("revoked certificate", oldEntries, newEntries)...)
}
