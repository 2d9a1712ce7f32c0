package keyclient

import (
	"fmt"
	"slices"
	"strings"
)

// A Role determines what a key may sign, decrypt or derive. It is fixed when the key enters a key
// server. `hutong keys serve --help` has the table.
type Role string

// The roles of a node's keys.
const (
	RoleHead          Role = "head"
	RoleOperator      Role = "operator"
	RoleEncryption    Role = "encryption"
	RoleTLCPSign      Role = "tlcp-sign"
	RoleTLCPEncrypt   Role = "tlcp-encrypt"
	RoleAudit         Role = "audit"
	RoleStorage       Role = "storage"
	RoleClusterSecret Role = "cluster-secret"
	RoleSecret        Role = "secret" // not an SM2 key: the key server hands it back
)

// The offline roles, which people and authorities use.
const (
	RoleNational      Role = "national"
	RoleRoot          Role = "root"
	RoleList          Role = "list"
	RoleCA            Role = "ca"
	RoleCredential    Role = "credential"
	RoleStatus        Role = "status"
	RoleLogin         Role = "login"
	RoleConfig        Role = "config"
	RoleAuditReader   Role = "audit-reader"
	RoleOfflineSecret Role = "offline-secret" // like RoleSecret
)

// Sets of roles. They must not be modified.
var (
	NodeRoles = []Role{
		RoleHead, RoleOperator, RoleEncryption, RoleTLCPSign, RoleTLCPEncrypt, RoleAudit, RoleStorage,
		RoleClusterSecret, RoleSecret,
	}
	AllRoles = slices.Concat(NodeRoles, []Role{
		RoleNational, RoleRoot, RoleList, RoleCA, RoleCredential, RoleStatus, RoleLogin, RoleConfig,
		RoleAuditReader, RoleOfflineSecret,
	})
)

// ParseRoles parses a comma-separated list of roles. "node" means NodeRoles and "all" means
// AllRoles.
func ParseRoles(text string) (roles []Role, _ error) {
	for name := range strings.SplitSeq(text, ",") {
		switch {
		case name == "node":
			roles = append(roles, NodeRoles...)
		case name == "all":
			roles = append(roles, AllRoles...)
		case slices.Contains(AllRoles, Role(name)):
			roles = append(roles, Role(name))
		default:
			return nil, fmt.Errorf("unknown role %.20q; expected node, all or any of %v", name, AllRoles)
		}
	}

	return roles, nil
}

// IsOffline reports whether a node must be unable to use keys of this role.
func (r Role) IsOffline() bool { return !slices.Contains(NodeRoles, r) }

// IsSecret reports whether the role is for Wrap and Unwrap.
func (r Role) IsSecret() bool { return r == RoleSecret || r == RoleOfflineSecret }

// IsForHandshakes reports whether unauthenticated peers can cause uses of the key.
func (r Role) IsForHandshakes() bool { return r == RoleTLCPSign || r == RoleTLCPEncrypt }
