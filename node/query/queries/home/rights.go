package home

import (
	"slices"

	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust/query"
)

// HolderPlatform takes the place of an authority in the queries that a province sends on behalf of
// its holders.
const HolderPlatform = "holders"

// checkAuthorization decides whether the requester may learn what a search, a status, a comparison
// or an identity check reveals. The decision never depends on the store, so a refusal reveals
// nothing.
func (r *responder) checkAuthorization() error {
	q := &r.query
	var allowed bool
	switch {
	case q.Operation == query.OpSearch:
		allowed = r.authorizeByLaw(q.Type, query.OpSearch)
	case q.Operation == query.OpIdentity:
		allowed = r.authorizeByLaw(r.cfg.Settings().IdentityType, query.OpIdentity)
	case q.Identifier == "": // a comparison by holder reveals who holds the type
		allowed = r.authorizeStatusOrCompare(q.Type) && r.authorizeByLaw(q.Type, query.OpSearch)
	case r.authorizeStatusOrCompare(r.requestedName.Type),
		q.Operation == query.OpStatus && q.From == r.cfg.LocalProvince && q.Authority == HolderPlatform:
		return nil
	case q.HolderCode != "": // The holder's code allows a more revealing query, and stays unspent for that query.
		_, err := r.home.verifyHolderCode(q, query.OpInfo, query.OpCopy)
		if err == nil {
			r.legalBasis = legalBasisHolderCode
		}

		return err
	}

	if !allowed {
		return refusal.ErrNotAuthorized
	}

	return nil
}

// authorizeStatusOrCompare reports whether the requester may query the status of, or compare,
// credentials of a type. The right to a more revealing operation implies this right.
func (r *responder) authorizeStatusOrCompare(credentialType string) bool {
	return r.authorizeByLaw(credentialType, r.query.Operation, query.OpCompare, query.OpInfo, query.OpCopy) ||
		r.isOpenType(r.cfg.Settings().OpenTypes, credentialType)
}

// isOpenType reports whether openTypes, a setting that applies to every requester, opens a
// credential type. Such a setting cannot open a closed type.
func (r *responder) isOpenType(openTypes []string, credentialType string) bool {
	return slices.Contains(openTypes, credentialType) && !r.isClosedType(credentialType)
}

func (r *responder) isClosedType(credentialType string) bool {
	return r.cfg.Registry.View().IsTypeClosed(r.cfg.LocalProvince, credentialType)
}

// authorizeByLaw reports whether the requester has a right to one of the operations and, if so,
// records that right as the legal basis. A right to all types excludes the closed types, except in
// an identity check, which by its nature concerns a single type.
func (r *responder) authorizeByLaw(credentialType string, operations ...query.Operation) bool {
	isRequested := func(op string) bool { return slices.Contains(operations, query.Operation(op)) }
	coveredByWildcard := slices.Contains(operations, query.OpIdentity) || !r.isClosedType(credentialType)
	for _, right := range r.cfg.Settings().Rights {
		coversType := (len(right.Types) == 0 && coveredByWildcard) || slices.Contains(right.Types, credentialType)
		coversOperation := slices.ContainsFunc(right.Operations, isRequested)
		if coversType && coversOperation && right.AppliesTo(r.query.From, r.query.Authority) {
			r.legalBasis = legalBasisLaw
			return true
		}
	}

	return false
}
