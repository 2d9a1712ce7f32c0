package access

import (
	"errors"
	"slices"
)

// ErrNoGrant is returned when none of a person's groups has a role.
var ErrNoGrant = errors.New("none of the person's groups has a role")

// A Grant gives a role to the members of a group of the identity provider.
type Grant struct {
	Group     string `yaml:"group"`
	Role      string `yaml:"role"`                // operator or authority
	Authority string `yaml:"authority,omitempty"` // 统一社会信用代码; only with the role authority
}

// Valid reports whether g names a group and has exactly the fields that its role requires.
func (g Grant) Valid() bool {
	return g.Group != "" &&
		((g.Role == RoleOperator && g.Authority == "") || (g.Role == RoleAuthority && g.Authority != ""))
}

// ChooseGrant picks one of the grants that apply to groups: the first that has preferredRole, or
// otherwise the first. It returns ErrNoGrant if none applies.
func ChooseGrant(grants []Grant, groups []string, preferredRole string) (Grant, error) {
	candidates := slices.DeleteFunc(
		slices.Clone(grants),
		func(g Grant) bool { return !slices.Contains(groups, g.Group) },
	)
	if len(candidates) == 0 {
		return Grant{}, ErrNoGrant
	}

	return candidates[max(0, slices.IndexFunc(candidates, func(g Grant) bool { return g.Role == preferredRole }))], nil
}
