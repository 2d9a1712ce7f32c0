// Package keyholder names the roles of keys.
package keyholder

// A Role says what a key is for.
type Role string

// The roles.
const (
	RoleNational      Role = "national"
	RoleRoot          Role = "root"
	RoleList          Role = "list"
	RoleCA            Role = "ca"
	RoleHead          Role = "head"
	RoleOperator      Role = "operator"
	RoleEncryption    Role = "encryption"
	RoleStatusLists   Role = "statuslists"
	RoleCredential    Role = "credential"
	RoleStatus        Role = "status"
	RoleWallet        Role = "wallet"
	RoleTLCPSign      Role = "tlcpsign"
	RoleTLCPEncrypt   Role = "tlcpencrypt"
	RoleLogin         Role = "login"
	RoleAudit         Role = "audit"
	RoleConfig        Role = "config"
	RoleStorage       Role = "storage"
	RoleSecret        Role = "secret"
	RoleOfflineSecret Role = "offlinesecret"
)
