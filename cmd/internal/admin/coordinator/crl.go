package coordinator

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A CRLImport counts what a CRL has changed in the draft.
type CRLImport struct {
	New     int `json:"new"`     // certificates newly revoked or put on hold
	Changed int `json:"changed"` // entries that now have an earlier time or a more severe reason
	Lifted  int `json:"lifted"`  // holds that ended
	Kept    int `json:"kept"`    // entries that stay although the CRL omits them or is less severe
}

// ImportCRL verifies a CRL under a root of the draft, and merges it into the draft's revocations. A
// revocation never ends or becomes less severe. A hold ends when a newer CRL of its series omits
// it. A delta CRL only adds.
//
// CRLs are ordered by thisUpdate alone, because the state's roots give every CRL the number 0. An
// expired CRL is accepted, because its revocations remain true. Refusals: UnknownKey,
// Contradiction, BadSignature, FromFuture, Rollback, TooLarge.
func (c *Coordinator) ImportCRL(crl *certs.CRL, now trust.Time) (*CRLImport, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	draftList, err := c.DraftList(now)
	if err != nil {
		return nil, err
	}

	root, err := findCRLIssuer(crl, draftList.Roots)
	switch {
	case err != nil:
		return nil, err
	case crl.ThisUpdate > now+trust.Time(draftList.Policy.Skew):
		return nil, trust.Refuse(trust.FromFuture, "the CRL's thisUpdate %s is later than %s", crl.ThisUpdate, now)
	case crl.EntryCount > national.MaxRevocations:
		return nil, trust.Refuse(trust.TooLarge, "the CRL has %d entries; the national list can hold at most %d",
			crl.EntryCount, national.MaxRevocations)
	}

	draft := c.Draft
	series := trust.Digest(statuslog.CRLSubject(root, crl.RawPartition))
	draft.RevokedCertificates = slices.Clone(draft.RevokedCertificates)
	index := slices.IndexFunc(
		draft.RevokedCertificates,
		func(rootCRL national.RootCRL) bool { return rootCRL.Series == series },
	)
	if index < 0 && crl.IsDelta {
		return nil, trust.Refuse(trust.Contradiction, "this is a delta CRL; import the root's complete CRL first")
	} else if index < 0 {
		index = len(draft.RevokedCertificates)
		draft.RevokedCertificates = append(draft.RevokedCertificates, national.RootCRL{
			Issuer: root.RawSubject,
			Series: series,
		})
	}

	storedCRL := &draft.RevokedCertificates[index]
	if crl.ThisUpdate < storedCRL.ThisUpdate {
		return nil, trust.Refuse(trust.Rollback, "the CRL is dated %s, but the draft already has a newer one dated %s",
			crl.ThisUpdate, storedCRL.ThisUpdate)
	}

	return mergeCRL(storedCRL, crl), c.saveDraft(draft, now)
}

// findCRLIssuer returns the root that has signed crl.
func findCRLIssuer(crl *certs.CRL, roots []*certs.Certificate) (*certs.Certificate, error) {
	refusalErr := error(trust.Refuse(trust.UnknownKey,
		"the CRL's issuer %q is not a root in the draft; the provinces handle the CRLs of other CAs", crl.IssuerText))
	for _, root := range roots {
		if root.Subject() != crl.Issuer() {
			continue
		}

		err := crl.CheckSignatureFrom(root)
		if err == nil {
			return root, nil
		}

		refusalErr = trust.Refuse(trust.BadSignature, "CRL: verifying against the CA's certificate: %v", err)
	}

	return nil, refusalErr
}

// mergeCRL merges crl into storedCRL, replacing its Entries and ThisUpdate. If two CRLs have the
// same thisUpdate, neither is newer, so neither lifts a hold.
func mergeCRL(storedCRL *national.RootCRL, crl *certs.CRL) *CRLImport {
	entriesBySerial := make(map[string]national.Revocation, crl.EntryCount)
	for e := range crl.Entries() {
		if e.Reason != certs.RemoveFromCRL {
			revokedAt := max(1, min(e.RevokedAt, cmp.Or(e.InvalidityDate, e.RevokedAt), crl.ThisUpdate))
			serial := national.SerialOf(e.SerialDER)
			entriesBySerial[serial] = national.Revocation{Serial: serial, Since: revokedAt, Reason: e.Reason}
		}
	}

	result := &CRLImport{New: len(entriesBySerial)}
	for _, oldEntry := range storedCRL.Entries {
		newEntry, isStillListed := entriesBySerial[oldEntry.Serial]
		switch {
		case !isStillListed &&
			oldEntry.Reason == certs.CertificateHold &&
			!crl.IsDelta &&
			crl.ThisUpdate > storedCRL.ThisUpdate:
			result.Lifted++
		case !isStillListed:
			entriesBySerial[oldEntry.Serial] = oldEntry
			result.Kept++
		default:
			result.New--
			entriesBySerial[oldEntry.Serial] = oldEntry.Merge(newEntry)
			if entriesBySerial[oldEntry.Serial] != oldEntry {
				result.Changed++
			} else if newEntry != oldEntry {
				result.Kept++
			}
		}
	}

	storedCRL.ThisUpdate = crl.ThisUpdate
	storedCRL.Entries = slices.SortedFunc(maps.Values(entriesBySerial), func(a, b national.Revocation) int {
		return cmp.Compare(a.Serial, b.Serial)
	})

	return result
}
