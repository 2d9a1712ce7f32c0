package province

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// errNoCA is returned when the province should issue a certificate but has no CA under a national root.
var errNoCA = errors.New(
	"the province has no CA certificate under a national root, so it cannot certify authorities; " +
		"have the authority request a certificate from a licensed CA with `hutong issuer init`, then list that certificate with `hutong province anchor import CERT.pem --request issuer.json`",
)

// loadCACertificate takes the CA certificate from the province's entry. It ignores a certificate
// whose root the coordinator has removed.
func (m *Membership) loadCACertificate() error {
	m.caCert = nil
	der := m.NationalEntry().CACertificate
	if der == nil {
		return nil
	}

	ca, err := certs.Parse(der)
	if err != nil {
		return fmt.Errorf("reading the CA certificate: %w", err)
	}

	if !bytes.Equal(ca.RawSPKI, m.Request.CAKey.Bytes()) {
		return fmt.Errorf("CA key mismatch: the certificate is for key %s, expected key %s from %s",
			ca.KeyID().Short(), m.Request.CAKey.ID().Short(), caKeyFile)
	}

	_, err = certs.NewPool(m.NationalList.Roots, nil).
		FindPath(ca, certs.PathOptions{FirstIsCertificateIssuer: true}, nil)
	if err == nil {
		m.caCert = ca
	}

	return nil
}

// openFederationCA opens the CA that certifies the province's nodes to other provinces. If the
// national list names the CA's key, the CA needs no root.
func (m *Membership) openFederationCA(protector keyfile.Protector, now time.Time) (*tlcpcert.CA, error) {
	if m.caCert == nil && m.NationalEntry().CAKey == nil {
		return nil, errors.New("the root of the province's CA is no longer in the national list; have the coordinator admit request.json again")
	}

	key, err := keyfile.LoadSM2(filepath.Join(m.dir, caKeyFile), protector)
	if err != nil {
		return nil, err
	}

	if m.caCert != nil {
		return &tlcpcert.CA{Key: key, Certificate: m.caCert}, nil
	}

	ca, err := tlcpcert.NewCA("hutong-nodes-"+string(m.Request.Code), key, now)
	if err != nil {
		return nil, err
	}

	ca.IncludeRoot = true
	return ca, nil
}

// checkNoDependentAnchors refuses to suspend or withdraw an anchor with the role ca while granted
// anchors depend on it. A CA's status does not affect any verdict, so the operator would wrongly
// believe that those anchors had been stopped too.
func (l *TrustList) checkNoDependentAnchors(caAnchor *list.Anchor, now trust.Time) error {
	if l.membership.NationalList == nil {
		return ErrNoNationalList
	}

	draft := l.Draft.clone()
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == caAnchor.ID })
	evaluationWithCA, err := l.evaluateDraft(l.Draft, now)
	if err != nil {
		return err
	}

	evaluationWithoutCA, err := l.evaluateDraft(draft, now)
	if err != nil {
		return err
	}

	var dependentIDs []string
	for _, a := range evaluationWithCA.Anchors {
		if a.Status == list.Granted &&
			slices.ContainsFunc(
				evaluationWithoutCA.RefusedAnchors,
				func(r list.RefusedAnchor) bool { return r.ID == a.ID },
			) {
			dependentIDs = append(dependentIDs, a.ID)
		}
	}

	if len(dependentIDs) > 0 {
		return fmt.Errorf("%s is only an intermediate CA, so changing its status would have no effect; first suspend or withdraw the anchors below it: %s",
			caAnchor.ID, strings.Join(dependentIDs, " "))
	}

	return nil
}

func (l *TrustList) evaluateDraft(draft Draft, now trust.Time) (*list.Evaluated, error) {
	d, err := l.buildList(draft, now, signing.DefaultLifetimeDays)
	if err != nil {
		return nil, err
	}

	return l.Evaluator.Evaluate(d, l.membership.NationalEntry(), l.membership.NationalList.Roots), nil
}
