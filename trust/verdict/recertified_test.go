package verdict_test

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A caCertificate describes one of several certificates for the key of the police's CA.
type caCertificate struct {
	from, until trust.Time
	revokedAt   trust.Time // zero if it is not revoked
	reason      certs.Reason
	inLog       bool // the revocation is in the province's log instead of the national list
	rootRemoved bool // nodes reject its anchor
}

// withCACertificates lists the certificates in the given order, and the police below them.
func withCACertificates(certificates ...caCertificate) func(*world) {
	return func(w *world) {
		k := keys()
		var anchors []list.Anchor
		for i, c := range certificates {
			root, rootKey := k.root, k.rootKey
			if c.rootRemoved {
				rootKey = k.foreignCAKey
				root = issueCert("removed root", rootKey, nil, nil, asCA(certStart, certEnd, -1))
			}

			ca := issueCert("recertified CA", k.caKey, root, rootKey, asCA(c.from, c.until, -1))
			anchors = append(anchors, newAnchor("a-"+string(rune('a'+i)), police, ca.Raw))
			w.policeAnchor().Certificate = issueCert("police", k.policeKey, ca, k.caKey, func(*certs.Template) {}).Raw

			if c.inLog {
				event := certRevocationEvent(ca.Raw)
				event.Status = revocation.StatusOf(c.reason)
				event.SourceStatusCode = c.reason.String()
				event.Effective = c.revokedAt
				w.logEvent(shanghai, statuslog.CRLAuthority, uint64(i), event)
			} else if c.revokedAt != 0 {
				w.revokeByRoot(ca, c.reason, c.revokedAt)
			}
		}

		w.lists[shanghai].Anchors = slices.Concat(anchors, w.lists[shanghai].Anchors)
	}
}

// recertifiedRows follows the practice of the national SM2 roots. In 2021 one of them certified a CA
// key of 2014, under which tax invoices had been signed in 2020. A root's CRL lists a replaced CA
// certificate as superseded, or without a reason.
func recertifiedRows() []verdictCase {
	current := caCertificate{from: certStart, until: certEnd}
	late := caCertificate{from: issuedAt + 1, until: certEnd}
	expired := caCertificate{from: certStart, until: issuedAt - 1}
	revoked := func(reason certs.Reason, at trust.Time) caCertificate {
		return caCertificate{from: certStart, until: certEnd, revokedAt: at, reason: reason}
	}

	logged := func(c caCertificate) caCertificate {
		c.inLog = true
		return c
	}

	superseded := revoked(certs.Superseded, issuedAt)
	noReason := revoked(certs.Unspecified, issuedAt)
	compromised := revoked(certs.CACompromise, issuedAt)
	compromisedAndExpired := compromised
	compromisedAndExpired.until = issuedAt - 1
	compromisedAndRejected := compromised
	compromisedAndRejected.rootRemoved = true

	certifiedLater := findingList{verdict.CACertifiedLater}
	keyRevoked := findingList{verdict.CertificateRevoked}
	rows := []verdictCase{
		{"certified after the issue", withCACertificates(late), verdict.Valid, certifiedLater},
		{"expired", withCACertificates(expired), verdict.Invalid, findingList{verdict.CertificateNotInForce}},
		{
			"certified and granted after the issue",
			inOrder(withCACertificates(late), func(w *world) { w.policeAnchor().Since = issuedAt + 1 }),
			verdict.Indeterminate,
			findingList{verdict.AnchorNotYetGranted, verdict.CACertifiedLater},
		},
		{
			"the signer's own certificate is superseded",
			func(w *world) { w.revokeByRoot(mustParseCert(keys().police), certs.Superseded, issuedAt) },
			verdict.Invalid,
			keyRevoked,
		},
	}

	for _, pair := range []struct {
		name     string
		old, new caCertificate
		want     verdict.Result
		findings findingList
	}{
		{"both in force now", current, late, verdict.Valid, nil},
		{"expired and certified later", expired, late, verdict.Valid, certifiedLater},
		{"superseded", superseded, current, verdict.Valid, nil},
		{"no reason", noReason, current, verdict.Valid, nil},
		{"no reason, in the log", logged(noReason), current, verdict.Valid, nil},
		{"no reason, after the issue", revoked(certs.Unspecified, issuedAt+1), late, verdict.Valid, certifiedLater},
		{"on hold", revoked(certs.CertificateHold, issuedAt), current, verdict.Valid, nil},
		{"expired and superseded", expired, superseded, verdict.Indeterminate, findingList{verdict.CAReplaced}},
		{
			"superseded twice",
			superseded,
			revoked(certs.Superseded, issuedAt+1),
			verdict.Valid,
			findingList{verdict.CertificateRevokedLater},
		},
		{"compromised", compromised, current, verdict.Invalid, keyRevoked},
		{"compromised, in the log", logged(compromised), current, verdict.Invalid, keyRevoked},
		{"compromised and expired", compromisedAndExpired, current, verdict.Invalid, keyRevoked},
		{"compromised under a removed root", compromisedAndRejected, current, verdict.Invalid, keyRevoked},
		{
			"compromised after the issue",
			current,
			revoked(certs.KeyCompromise, issuedAt+1),
			verdict.Indeterminate,
			findingList{verdict.CertificateRevokedUnproven},
		},
	} {
		rows = append(rows,
			verdictCase{pair.name + ", old first", withCACertificates(pair.old, pair.new), pair.want, pair.findings},
			verdictCase{pair.name + ", new first", withCACertificates(pair.new, pair.old), pair.want, pair.findings},
		)
	}

	return rows
}
