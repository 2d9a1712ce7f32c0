// Package policy decides what the key server may sign, decrypt or derive with a key of each role.
// For example, the key that signs heads cannot be made to sign a trust list or a certificate, even
// by a compromised client.
//
// The client's word is not trusted for this. The package recognizes the kind of a statement from
// the bytes to be signed, and no message matches two kinds. For numbered statements it also
// extracts the number, and CheckSequence decides whether signing it would contradict an earlier
// signature.
//
// It does not judge whether a statement is true. Its errors never quote a message, because they are
// logged.
package policy

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// signableKindsByRole lists the statements that each role signs. The other roles sign nothing.
var signableKindsByRole = map[keyclient.Role][]string{
	keyclient.RoleNational:   {"national-list", "key-proof-national"},
	keyclient.RoleRoot:       {"certificate", "crl"},
	keyclient.RoleList:       {"trust-list", "province-request", "key-proof-list"},
	keyclient.RoleCA:         {"certificate", "crl", "province-request"},
	keyclient.RoleHead:       {"head", "receipt", "feed", "province-request", "key-proof-head"},
	keyclient.RoleOperator:   {"status-batch", "encrypted-message"},
	keyclient.RoleCredential: {"code", "seal", "sealed-file", "issuer-request", "certificate-request"},
	keyclient.RoleStatus:     {"status-batch", "issuer-heartbeat", "issuer-request"},
	keyclient.RoleTLCPSign:   {"tlcp-server", "tlcp-client", "certificate-request"},
	keyclient.RoleLogin:      {"http-request", "certificate"}, // its own certificate is self-signed
	keyclient.RoleAudit:      {"audit-signature"},
	keyclient.RoleConfig:     {"signed-file", "bundle", "settings"},
}

// A Statement describes a message without its content.
type Statement struct {
	Kind          string                   // "unknown" if no role signs it
	HighWaterMark *keyclient.HighWaterMark // only for heads, trust lists, national lists and audit signatures
}

// CheckSign returns an error unless a key of role may sign message. Kind is set in both cases.
func CheckSign(role keyclient.Role, message []byte) (statement Statement, err error) {
	kind, payload := classifyMessage(message)
	statement.Kind = kind
	if !slices.Contains(signableKindsByRole[role], kind) {
		return statement, fmt.Errorf("a key with the role %s cannot sign a statement of kind %s", role, kind)
	}

	if statement.HighWaterMark, err = highWaterMarkOf(kind, payload); err != nil {
		return statement, fmt.Errorf("the statement of kind %s is malformed", kind)
	}

	return statement, nil
}

// IsEncryptionRole reports whether role needs an encryption key. A device keeps those apart from
// its signing keys.
func IsEncryptionRole(role keyclient.Role) bool {
	return role == keyclient.RoleEncryption || role == keyclient.RoleAuditReader || role == keyclient.RoleTLCPEncrypt
}

// preMasterSize is the length in bytes of TLCP's pre-master secret (GB/T 38636).
const preMasterSize = 48

// CheckDecrypt returns an error unless a key of role may decrypt ciphertext.
func CheckDecrypt(role keyclient.Role, ciphertext []byte) error {
	if !IsEncryptionRole(role) ||
		(role == keyclient.RoleTLCPEncrypt && len(ciphertext) != sm2sig.CiphertextOverhead+preMasterSize) {
		return fmt.Errorf("a key with the role %s is not allowed to decrypt this ciphertext", role)
	}

	return nil
}

// CheckDerive returns an error unless a key of role may derive a key for purpose.
func CheckDerive(role keyclient.Role, purpose []byte) error {
	roleMayDerive := role == keyclient.RoleClusterSecret || role == keyclient.RoleStorage
	if !roleMayDerive || !bytes.HasPrefix(purpose, []byte("hutong/v1/")) || len(purpose) > 256 {
		return fmt.Errorf("a key with the role %s cannot derive a key for this purpose", role)
	}

	return nil
}
