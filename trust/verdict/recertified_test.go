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

// underCACertificates lists the certificates in the given order, and the police below them.
func underCACertificates(certificates ...caCertificate) func(*world) {
	return func(w *world) {
		k := keys()
		var anchors []list.Anchor
		for i, c := range certificates {
			root, rootKey := k.root, k.rootKey
			if c.rootRemoved {
				rootKey = k.foreignCAKey
				root = certify("removed root", rootKey, nil, nil, authorityOf(begin, end, -1))
			}

			ca := certify("recertified CA", k.caKey, root, rootKey, authorityOf(c.from, c.until, -1))
			anchors = append(anchors, anchor("a-"+string(rune('a'+i)), police, ca.Raw))
			w.police().Certificate = certify("police", k.policeKey, ca, k.caKey, func(*certs.Template) {}).Raw

			if c.inLog {
				event := certificateEvent(ca.Raw)
				event.Status = revocation.StatusOf(c.reason)
				event.SourceStatusCode = c.reason.String()
				event.Effective = c.revokedAt
				w.say(shanghai, statuslog.CRLAuthority, uint64(i), event)
			} else if c.revokedAt != 0 {
				w.rootRevokes(ca, c.reason, c.revokedAt)
			}
		}

		w.lists[shanghai].Anchors = slices.Concat(anchors, w.lists[shanghai].Anchors)
	}
}

// recertifiedRows follows the practice of the national SM2 roots. In 2021 one of them certified a CA
// key of 2014, under which tax invoices had been signed in 2020. A root's CRL lists a replaced CA
// certificate as superseded, or without a reason.
func recertifiedRows() []row {
	current := caCertificate{from: begin, until: end}
	late := caCertificate{from: issued + 1, until: end}
	expired := caCertificate{from: begin, until: issued - 1}
	revoked := func(reason certs.Reason, at trust.Time) caCertificate {
		return caCertificate{from: begin, until: end, revokedAt: at, reason: reason}
	}

	logged := func(c caCertificate) caCertificate {
		c.inLog = true
		return c
	}

	superseded := revoked(certs.Superseded, issued)
	noReason := revoked(certs.Unspecified, issued)
	compromised := revoked(certs.CACompromise, issued)
	compromisedAndExpired := compromised
	compromisedAndExpired.until = issued - 1
	compromisedAndRejected := compromised
	compromisedAndRejected.rootRemoved = true

	certifiedLater := codes{verdict.CACertifiedLater}
	keyRevoked := codes{verdict.CertificateRevoked}
	rows := []row{
		{"certified after the issue", underCACertificates(late), verdict.Valid, certifiedLater},
		{"expired", underCACertificates(expired), verdict.Invalid, codes{verdict.CertificateNotInForce}},
		{
			"certified and granted after the issue",
			steps(underCACertificates(late), func(w *world) { w.police().Since = issued + 1 }),
			verdict.Indeterminate,
			codes{verdict.AnchorNotYetGranted, verdict.CACertifiedLater},
		},
		{
			"the signer's own certificate is superseded",
			func(w *world) { w.rootRevokes(holderOf(keys().police), certs.Superseded, issued) },
			verdict.Invalid,
			keyRevoked,
		},
	}

	for _, pair := range []struct {
		name     string
		old, new caCertificate
		want     verdict.Result
		codes    codes
	}{
		{"both in force now", current, late, verdict.Valid, nil},
		{"expired and certified later", expired, late, verdict.Valid, certifiedLater},
		{"superseded", superseded, current, verdict.Valid, nil},
		{"no reason", noReason, current, verdict.Valid, nil},
		{"no reason, in the log", logged(noReason), current, verdict.Valid, nil},
		{"no reason, after the issue", revoked(certs.Unspecified, issued+1), late, verdict.Valid, certifiedLater},
		{"on hold", revoked(certs.CertificateHold, issued), current, verdict.Valid, nil},
		{"expired and superseded", expired, superseded, verdict.Indeterminate, codes{verdict.CAReplaced}},
		{
			"superseded twice",
			superseded,
			revoked(certs.Superseded, issued+1),
			verdict.Valid,
			codes{verdict.CertificateRevokedLater},
		},
		{"compromised", compromised, current, verdict.Invalid, keyRevoked},
		{"compromised, in the log", logged(compromised), current, verdict.Invalid, keyRevoked},
		{"compromised and expired", compromisedAndExpired, current, verdict.Invalid, keyRevoked},
		{"compromised under a removed root", compromisedAndRejected, current, verdict.Invalid, keyRevoked},
		{
			"compromised after the issue",
			current,
			revoked(certs.KeyCompromise, issued+1),
			verdict.Indeterminate,
			codes{verdict.CertificateRevokedUnproven},
		},
	} {
		rows = append(rows,
			row{pair.name + ", old first", underCACertificates(pair.old, pair.new), pair.want, pair.codes},
			row{pair.name + ", new first", underCACertificates(pair.new, pair.old), pair.want, pair.codes},
		)
	}

	return rows
}
