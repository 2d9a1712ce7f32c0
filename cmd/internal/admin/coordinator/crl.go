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
	Changed int `json:"changed"` // with an earlier time or a more severe reason
	Lifted  int `json:"lifted"`  // holds that ended
	Kept    int `json:"kept"`    // entries that stay, although the CRL omits them or is milder
}

// ImportCRL verifies a CRL under a root of the draft, and merges it into the draft's revocations. A
// revocation never ends or becomes milder. A hold ends when a newer CRL of its series omits it. A
// delta CRL only adds.
//
// CRLs are ordered by thisUpdate alone, because the state's roots give every CRL the number 0. An
// expired CRL is accepted, because its revocations remain true. Refusals: UnknownKey,
// Contradiction, BadSignature, FromFuture, Rollback, TooLarge.
func (c *Coordinator) ImportCRL(crl *certs.CRL, now trust.Time) (*CRLImport, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	n, err := c.Drafted(now)
	if err != nil {
		return nil, err
	}

	root, err := rootOf(crl, n.Roots)
	switch {
	case err != nil:
		return nil, err
	case crl.ThisUpdate > now+trust.Time(n.Policy.Skew):
		return nil, trust.Refuse(trust.FromFuture, "the CRL's thisUpdate %s is later than %s", crl.ThisUpdate, now)
	case crl.EntryCount > national.MaxRevocations:
		return nil, trust.Refuse(trust.TooLarge, "the CRL has %d entries; the national list holds at most %d",
			crl.EntryCount, national.MaxRevocations)
	}

	draft := c.Draft
	series := trust.Digest(statuslog.CRLSubject(root, crl.RawPartition))
	draft.RevokedCertificates = slices.Clone(draft.RevokedCertificates)
	at := slices.IndexFunc(draft.RevokedCertificates, func(held national.RootCRL) bool { return held.Series == series })
	if at < 0 && crl.IsDelta {
		return nil, trust.Refuse(trust.Contradiction, "this is a delta CRL; import the root's complete CRL first")
	} else if at < 0 {
		at = len(draft.RevokedCertificates)
		draft.RevokedCertificates = append(draft.RevokedCertificates, national.RootCRL{
			Issuer: root.RawSubject,
			Series: series,
		})
	}

	held := &draft.RevokedCertificates[at]
	if crl.ThisUpdate < held.ThisUpdate {
		return nil, trust.Refuse(trust.Rollback, "the CRL is of %s, and the draft has a newer one of %s",
			crl.ThisUpdate, held.ThisUpdate)
	}

	return merge(held, crl), c.saveDraft(draft, now)
}

// rootOf returns the root that has signed crl.
func rootOf(crl *certs.CRL, roots []*certs.Certificate) (*certs.Certificate, error) {
	why := error(trust.Refuse(
		trust.UnknownKey,
		"the CRL's issuer %q is not a root of the draft; the CRLs of other CAs are for the provinces",
		crl.IssuerText,
	))
	for _, root := range roots {
		if root.Subject() != crl.Issuer() {
			continue
		}

		err := crl.CheckSignatureFrom(root)
		if err == nil {
			return root, nil
		}

		why = trust.Refuse(trust.BadSignature, "CRL: under the certificate of its CA: %v", err)
	}

	return nil, why
}

// merge replaces held.Entries and held.ThisUpdate. Of two CRLs with one thisUpdate neither is
// newer, so neither lifts a hold.
func merge(held *national.RootCRL, crl *certs.CRL) *CRLImport {
	listed := make(map[string]national.Revocation, crl.EntryCount)
	for e := range crl.Entries() {
		if e.Reason != certs.RemoveFromCRL {
			since := max(1, min(e.RevokedAt, cmp.Or(e.InvalidityDate, e.RevokedAt), crl.ThisUpdate))
			serial := national.SerialOf(e.SerialDER)
			listed[serial] = national.Revocation{Serial: serial, Since: since, Reason: e.Reason}
		}
	}

	done := &CRLImport{New: len(listed)}
	for _, old := range held.Entries {
		stated, still := listed[old.Serial]
		switch {
		case !still && old.Reason == certs.CertificateHold && !crl.IsDelta && crl.ThisUpdate > held.ThisUpdate:
			done.Lifted++
		case !still:
			listed[old.Serial] = old
			done.Kept++
		default:
			done.New--
			if listed[old.Serial] = old.Merge(stated); listed[old.Serial] != old {
				done.Changed++
			} else if stated != old {
				done.Kept++
			}
		}
	}

	held.ThisUpdate = crl.ThisUpdate
	held.Entries = slices.SortedFunc(maps.Values(listed), func(a, b national.Revocation) int {
		return cmp.Compare(a.Serial, b.Serial)
	})

	return done
}
