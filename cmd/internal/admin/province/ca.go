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
var errNoCA = errors.New("the province has no CA certificate under a national root, so it certifies no authority; " +
	"the authority asks a licensed CA with `hutong issuer init`, and you list the result with `hutong province anchor import CERT.pem --request issuer.json`")

// loadCA takes the CA certificate from the province's entry. It ignores one whose root the
// coordinator has removed.
func (e *Enrollment) loadCA() error {
	e.ca = nil
	der := e.Entry().CACertificate
	if der == nil {
		return nil
	}

	ca, err := certs.Parse(der)
	if err != nil {
		return fmt.Errorf("reading the CA certificate: %w", err)
	}

	if !bytes.Equal(ca.RawSPKI, e.Request.CAKey.Bytes()) {
		return fmt.Errorf("the CA certificate is for key %s, want %s of %s",
			ca.KeyID().Short(), e.Request.CAKey.ID().Short(), caKey)
	}

	_, err = certs.NewPool(e.National.Roots, nil).FindPath(ca, certs.PathOptions{FirstIsCertificateIssuer: true}, nil)
	if err == nil {
		e.ca = ca
	}

	return nil
}

// nodesCA opens the CA that certifies the province's nodes to other provinces. If the national list
// names its key, it needs no root.
func (e *Enrollment) nodesCA(protector keyfile.Protector, now time.Time) (*tlcpcert.Authority, error) {
	if e.ca == nil && e.Entry().CAKey == nil {
		return nil, errors.New(
			"the root of the province's CA is no longer in the national list; have the coordinator admit request.json again",
		)
	}

	key, err := keyfile.LoadSM2(filepath.Join(e.dir, caKey), protector)
	if err != nil {
		return nil, err
	}

	if e.ca != nil {
		return &tlcpcert.Authority{Key: key, Certificate: e.ca}, nil
	}

	ca, err := tlcpcert.NewAuthority("hutong-nodes-"+string(e.Request.Code), key, now)
	if err != nil {
		return nil, err
	}

	ca.IncludeRoot = true
	return ca, nil
}

// checkUnneeded refuses to suspend or withdraw an anchor with the role ca while granted anchors
// depend on it. Its status changes no verdict, so the operator would believe that they had ended.
func (l *TrustList) checkUnneeded(ca *list.Anchor, now trust.Time) error {
	if l.enrollment.National == nil {
		return ErrNoNational
	}

	draft := l.Draft.clone()
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == ca.ID })
	with, err := l.evaluate(l.Draft, now)
	if err != nil {
		return err
	}

	without, err := l.evaluate(draft, now)
	if err != nil {
		return err
	}

	var ids []string
	for _, a := range with.Anchors {
		if a.Status == list.Granted &&
			slices.ContainsFunc(without.RefusedAnchors, func(r list.RefusedAnchor) bool { return r.ID == a.ID }) {
			ids = append(ids, a.ID)
		}
	}

	if len(ids) > 0 {
		return fmt.Errorf(
			"%s only links paths, so its status would stop nothing; first suspend or withdraw the anchors below it: %s",
			ca.ID, strings.Join(ids, " "),
		)
	}

	return nil
}

func (l *TrustList) evaluate(draft Draft, now trust.Time) (*list.Evaluated, error) {
	d, err := l.build(draft, now, signing.DefaultDays)
	if err != nil {
		return nil, err
	}

	return list.Evaluate(d, l.enrollment.Entry(), l.enrollment.National.Roots), nil
}
