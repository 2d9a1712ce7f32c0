package list

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An Evaluator evaluates the versions of a list that one command meets, such as a draft, its simulation and the list to
// sign. Its results equal those of Evaluate.
//
// Versions that differ only in what an evaluation ignores, such as dates and coverage, are evaluated once. Otherwise it
// reuses what follows from a certificate's bytes: its fields, and which key signed it. It never forgets anything, and
// so suits a command but not a node.
//
// The zero value is ready to use, and a nil Evaluator remembers nothing. It is not safe for concurrent use.
type Evaluator struct {
	certificatesByDER map[string]*certs.Certificate
	signersByCert     map[*certs.Certificate]trust.KeyID
	evaluations       []evaluation
}

// An evaluation is a result of Evaluate, with the InputDigest of its other arguments.
type evaluation struct {
	inputDigest trust.Digest
	result      *Evaluated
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

// Evaluate is like the function Evaluate. The caller must not modify d afterwards.
func (e *Evaluator) Evaluate(d *Document, nationalEntry *national.Province, roots []*certs.Certificate) *Evaluated {
	if e == nil {
		return Evaluate(d, nationalEntry, roots)
	}

	inputDigest := InputDigest(nationalEntry, roots)
	for _, earlier := range e.evaluations {
		hasSameAnchors := slices.EqualFunc(earlier.result.List.Anchors, d.Anchors, evaluatesAlike)
		if earlier.inputDigest == inputDigest && hasSameAnchors {
			return earlier.result.applyTo(d)
		}
	}

	result := e.evaluateWithKnownSigners(d, nationalEntry, roots)
	e.evaluations = append(e.evaluations, evaluation{inputDigest, result})
	return result
}

// evaluatesAlike reports whether two anchors agree in all that decides whether they count, and by which path.
func evaluatesAlike(a, b Anchor) bool {
	return a.ID == b.ID &&
		a.Authority == b.Authority &&
		a.Single == b.Single &&
		bytes.Equal(a.Certificate, b.Certificate) &&
		slices.Equal(a.Roles, b.Roles) &&
		slices.Equal(a.Subjects, b.Subjects) &&
		slices.Equal(a.CredentialTypes, b.CredentialTypes)
}

// applyTo returns the evaluation of d, whose anchors must evaluate like those of e.
func (e *Evaluated) applyTo(d *Document) *Evaluated {
	result := &Evaluated{Document: d, roots: e.roots}
	accepted, refused := e.Anchors, e.RefusedAnchors // both are in the order of the list
	for i := range d.Anchors {
		if len(refused) > 0 && refused[0].Entry == &e.List.Anchors[i] {
			result.addRefusedAnchor(&d.Anchors[i], refused[0].Certificate, refused[0].Code, refused[0].Detail)
			refused = refused[1:]
			continue
		}

		anchor := *accepted[0]
		anchor.Anchor = d.Anchors[i]
		result.Anchors = append(result.Anchors, &anchor)
		accepted = accepted[1:]
	}

	return result
}

func (e *Evaluator) evaluateWithKnownSigners(
	d *Document,
	nationalEntry *national.Province,
	roots []*certs.Certificate,
) *Evaluated {
	options := evaluationOptions{workBudget: budget.New(maxEvaluationWork, nil), evaluator: e}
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
