package questions

import (
	"slices"

	"github.com/hutong-project/hutong/trust/ask"
)

// HolderPlatform takes the place of an authority in the questions that a province asks for its holders.
const HolderPlatform = "holders"

// checkRight decides whether the asker may learn what a search, a status, a comparison or an identity check reveals. The decision never
// depends on the store, so a refusal reveals nothing. See docs/decisions/0069.
func (in *inquiry) checkRight() error {
	q := &in.q
	var allowed bool
	switch {
	case q.Operation == ask.Search:
		allowed = in.allowedByLaw(q.Type, ask.Search)
	case q.Operation == ask.Identity:
		allowed = in.allowedByLaw(in.cfg.Settings().IdentityType, ask.Identity)
	case q.Identifier == "": // a comparison by holder reveals who holds the type
		allowed = in.mayCheck(q.Type) && in.allowedByLaw(q.Type, ask.Search)
	case in.mayCheck(in.name.Type), q.Operation == ask.Status && q.From == in.cfg.Own && q.Authority == HolderPlatform:
		return nil
	case q.HolderCode != "": // it allows more, and stays unspent for that question
		_, err := in.home.openCode(q, ask.Info, ask.Copy)
		if err == nil {
			in.ground = groundCode
		}
		return err
	}
	if !allowed {
		return errNeedsRight
	}
	return nil
}

// mayCheck reports whether the asker may have a status or a comparison of a type. A right to an answer that reveals more includes it.
func (in *inquiry) mayCheck(credentialType string) bool {
	return in.allowedByLaw(credentialType, in.q.Operation, ask.Compare, ask.Info, ask.Copy) || in.opens(in.cfg.Settings().OpenTypes, credentialType)
}

// opens reports whether a setting that applies to every asker opens a type. It cannot open a closed one.
func (in *inquiry) opens(setting []string, credentialType string) bool {
	return slices.Contains(setting, credentialType) && !in.closed(credentialType)
}

func (in *inquiry) closed(credentialType string) bool {
	return in.cfg.Registry.View().Closed(in.cfg.Own, credentialType)
}

// allowedByLaw looks for a right to one of the operations, and notes it as the ground. A right to all types omits the closed ones,
// except in an identity check, which is about one type by its nature.
func (in *inquiry) allowedByLaw(credentialType string, operations ...ask.Operation) bool {
	wanted := func(op string) bool { return slices.Contains(operations, ask.Operation(op)) }
	amongAll := slices.Contains(operations, ask.Identity) || !in.closed(credentialType)
	for _, r := range in.cfg.Settings().Rights {
		if (r.Province == "*" || r.Province == string(in.q.From)) && (r.Authority == "*" || r.Authority == string(in.q.Authority)) &&
			slices.ContainsFunc(r.Operations, wanted) && (len(r.Types) == 0 && amongAll || slices.Contains(r.Types, credentialType)) {
			in.ground = groundLaw
			return true
		}
	}
	return false
}
