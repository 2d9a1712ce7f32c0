package access

import (
	"errors"
	"slices"
)

// ErrNoRole is returned when none of a person's groups has a role.
var ErrNoRole = errors.New("none of the person's groups has a role")

// A RoleBinding gives a role to the members of a group of the identity provider.
type RoleBinding struct {
	Group     string `yaml:"group"`
	Role      string `yaml:"role"`                // operator or authority
	Authority string `yaml:"authority,omitempty"` // 统一社会信用代码; only with the role authority
}

// Valid reports whether b names a group and has exactly the fields that its role requires.
func (b RoleBinding) Valid() bool {
	bindsOperator := b.Role == RoleOperator && b.Authority == ""
	bindsAuthority := b.Role == RoleAuthority && b.Authority != ""
	return b.Group != "" && (bindsOperator || bindsAuthority)
}

// ChooseRoleBinding picks one of the bindings that apply to groups: the first that has
// preferredRole, or otherwise the first. It returns ErrNoRole if none applies.
func ChooseRoleBinding(bindings []RoleBinding, groups []string, preferredRole string) (RoleBinding, error) {
	candidates := slices.DeleteFunc(
		slices.Clone(bindings),
		func(g RoleBinding) bool { return !slices.Contains(groups, g.Group) },
	)
	if len(candidates) == 0 {
		return RoleBinding{}, ErrNoRole
	}

	preferredIndex := slices.IndexFunc(candidates, func(g RoleBinding) bool { return g.Role == preferredRole })
	return candidates[max(0, preferredIndex)], nil
}
