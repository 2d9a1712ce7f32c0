package national

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
)

// DangerousChanges describes the changes from old, which may be nil, to new that decide whose
// certificates count in all provinces: roots, and revocations that appear, change or vanish; those
// that decide who is sent live codes; and those that close or rename a credential type. Diff has
// them too, among all others. The roots come last, next to the signer's prompt.
func DangerousChanges(old, new *Document) (lines []phrase.Text) {
	if old == nil {
		old = &Document{}
	}

	lines = append(catalogueDangers(old.Catalogue, new.Catalogue), codeDangers(old, new)...)
	for _, crl := range old.RevokedCertificates {
		for _, was := range crl.Entries {
			if is, listed := new.revoked[certs.CanonicalName(crl.Issuer)][was.Serial]; !listed || is.Worse(was) != is {
				lines = append(
					lines,
					phrase.New("DANGEROUS: this revocation ends or becomes milder: %s",
						revocationLine(crl.Issuer, was)),
				)
			}
		}
	}

	for _, crl := range new.RevokedCertificates {
		harsher := 0
		for _, is := range crl.Entries {
			if was, listed := old.revoked[certs.CanonicalName(crl.Issuer)][is.Serial]; !listed || was.Worse(is) != was {
				harsher++
			}
		}

		if harsher > 0 {
			lines = append(
				lines,
				phrase.New(
					"DANGEROUS: new or stricter revocations by the root %s: %d. Credentials below these certificates can become invalid in every province",
					certs.NameText(crl.Issuer),
					harsher,
				),
			)
		}
	}

	for _, root := range without(new.Roots, old.Roots) {
		if !root.IsCA {
			lines = append(
				lines,
				phrase.New(
					"DANGEROUS: provinces may list the single signer %s, valid from %s to %s, for which no root vouches. Compare its SM3 fingerprint with the owner's: %s",
					root.SubjectText,
					root.NotBefore,
					root.NotAfter,
					root.Digest(),
				),
			)
			continue
		}

		lines = append(
			lines,
			phrase.New(
				"DANGEROUS: every province will trust the new root %s, valid from %s to %s. Compare its SM3 fingerprint with the owner's: %s",
				root.SubjectText,
				root.NotBefore,
				root.NotAfter,
				root.Digest(),
			),
		)
	}

	for _, root := range without(old.Roots, new.Roots) {
		lines = append(
			lines,
			phrase.New(
				"DANGEROUS: the root %s is removed. No credential that depends on it stays valid, in any province",
				root.SubjectText,
			),
		)
	}

	return lines
}

func without(these, others []*certs.Certificate) []*certs.Certificate {
	return slices.DeleteFunc(slices.Clone(these), func(c *certs.Certificate) bool {
		return slices.ContainsFunc(others, func(other *certs.Certificate) bool { return bytes.Equal(c.Raw, other.Raw) })
	})
}

func revocationLine(issuer []byte, r Revocation) phrase.Text {
	return phrase.New("serial %s of %s since %s: %s", r.Serial, certs.NameText(issuer), r.Since, r.Reason)
}

// revoked reports the entries and the CRLs that differ.
func (c *changes) revoked(old, new []RootCRL) {
	lines := func(all []RootCRL) (crls, entries []phrase.Text) {
		for _, crl := range all {
			crls = append(
				crls,
				phrase.New("%s, series %s, of %s", certs.NameText(crl.Issuer), crl.Series.Short(), crl.ThisUpdate),
			)
			for _, r := range crl.Entries {
				entries = append(entries, revocationLine(crl.Issuer, r))
			}
		}

		return crls, entries
	}

	oldCRLs, oldEntries := lines(old)
	newCRLs, newEntries := lines(new)
	c.add(phrase.DiffSets("CRL of the root", oldCRLs, newCRLs)...)
	c.add(phrase.DiffSets("revoked certificate", oldEntries, newEntries)...)
}
