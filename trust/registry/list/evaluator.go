package list

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An Evaluator evaluates several lists that share most of their certificates, such as the versions of
// a draft, and parses and verifies each certificate only once.
//
// It remembers only what follows from a certificate's bytes: its fields, and which key signed it. Grants,
// paths to the roots and the work budget are checked again for every list, so the results equal those
// of Evaluate. It never forgets a certificate, and so suits a command but not a node.
//
// The zero value is ready to use, and a nil Evaluator remembers nothing. It is not safe for concurrent use.
type Evaluator struct {
	certificatesByDER map[string]*certs.Certificate
	signersByCert     map[*certs.Certificate]trust.KeyID
}

// ParseCertificate is like certs.Parse. The caller must not modify der or the result.
func (e *Evaluator) ParseCertificate(der []byte) (*certs.Certificate, error) {
	if e == nil {
		return certs.Parse(der)
	}

	if cert := e.certificatesByDER[string(der)]; cert != nil {
		return cert, nil
	}

	cert, err := certs.Parse(der)
	if err != nil {
		return nil, err
	}

	if e.certificatesByDER == nil {
		e.certificatesByDER = map[string]*certs.Certificate{}
		e.signersByCert = map[*certs.Certificate]trust.KeyID{}
	}

	e.certificatesByDER[string(der)] = cert
	return cert, nil
}

// Evaluate is like the function Evaluate.
func (e *Evaluator) Evaluate(d *Document, nationalEntry *national.Province, roots []*certs.Certificate) *Evaluated {
	options := evaluationOptions{workBudget: budget.New(maxEvaluationWork, nil), evaluator: e}
	if e == nil {
		return evaluate(d, nationalEntry, roots, options)
	}

	options.knownSigners = make([]trust.KeyID, len(d.Anchors))
	for i := range d.Anchors {
		options.knownSigners[i] = e.signersByCert[e.certificatesByDER[string(d.Anchors[i].Certificate)]]
	}

	evaluated := evaluate(d, nationalEntry, roots, options)
	for _, anchor := range evaluated.Anchors {
		if len(anchor.Path) > 1 { // a root or a single signer is accepted without verifying a signature
			e.signersByCert[anchor.Certificate] = anchor.Path[1].CanonicalKeyID()
		}
	}

	return evaluated
}
