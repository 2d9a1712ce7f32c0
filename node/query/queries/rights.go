package queries

import (
	"slices"

	"github.com/hutong-project/hutong/trust/query"
)

// HolderPlatform takes the place of an authority in the queries that a province asks for its holders.
const HolderPlatform = "holders"

// checkRight decides whether the requester may learn what a search, a status, a comparison or an
// identity check reveals. The decision never depends on the store, so a refusal reveals nothing.
func (in *inquiry) checkRight() error {
	q := &in.q
	var allowed bool
	switch {
	case q.Operation == query.Search:
		allowed = in.allowedByLaw(q.Type, query.Search)
	case q.Operation == query.Identity:
		allowed = in.allowedByLaw(in.cfg.Settings().IdentityType, query.Identity)
	case q.Identifier == "": // a comparison by holder reveals who holds the type
		allowed = in.mayCheck(q.Type) && in.allowedByLaw(q.Type, query.Search)
	case in.mayCheck(in.name.Type),
		q.Operation == query.Status && q.From == in.cfg.Own && q.Authority == HolderPlatform:
		return nil
	case q.HolderCode != "": // it allows more, and stays unspent for that query
		_, err := in.home.openCode(q, query.Info, query.Copy)
		if err == nil {
			in.legalBasis = basisCode
		}

		return err
	}

	if !allowed {
		return errNeedsRight
	}

	return nil
}

// mayCheck reports whether the requester may have a status or a comparison of a type. A right to an
// answer that reveals more includes it.
func (in *inquiry) mayCheck(credentialType string) bool {
	return in.allowedByLaw(credentialType, in.q.Operation, query.Compare, query.Info, query.Copy) ||
		in.opens(in.cfg.Settings().OpenTypes, credentialType)
}

// opens reports whether a setting that applies to every requester opens a type. It cannot open a
// closed one.
func (in *inquiry) opens(setting []string, credentialType string) bool {
	return slices.Contains(setting, credentialType) && !in.closed(credentialType)
}

func (in *inquiry) closed(credentialType string) bool {
	return in.cfg.Registry.View().IsTypeClosed(in.cfg.Own, credentialType)
}

// allowedByLaw looks for a right to one of the operations, and notes it as the legal basis. A right to
// all types omits the closed ones, except in an identity check, which is about one type by its nature.
func (in *inquiry) allowedByLaw(credentialType string, operations ...query.Operation) bool {
	wanted := func(op string) bool { return slices.Contains(operations, query.Operation(op)) }
	amongAll := slices.Contains(operations, query.Identity) || !in.closed(credentialType)
	for _, r := range in.cfg.Settings().Rights {
		if (r.Province == "*" || r.Province == string(in.q.From)) &&
			(r.Authority == "*" || r.Authority == string(in.q.Authority)) &&
			slices.ContainsFunc(r.Operations, wanted) &&
			((len(r.Types) == 0 && amongAll) || slices.Contains(r.Types, credentialType)) {
			in.legalBasis = basisLaw
			return true
		}
	}

	return false
}
