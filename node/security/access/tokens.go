// Package access decides who may call a node's HTTP API, and in which role.
//
// An AddressFilter admits only the configured address ranges and limits the request rate of each
// address. Proxies determines the client's address behind a trusted reverse proxy. Tokens maps a
// bearer token or an enrolled certificate to a Principal, which is a name with a role, such as an
// issuing authority or the cluster's operator. Only the digests of tokens are stored.
//
// Each route declares the role that it needs; this package does not. Verifying a credential and
// reading public data need no token, because the responses reveal no stored personal data.
// Uploading a list needs none, because the list is signed. Submitting status events needs a token
// in addition to the batch's signature.
package access

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// TokenPrefix starts every token, so that a leaked one is recognised.
const TokenPrefix = "ht_"

// ErrUnknownToken is returned for a token that is not in force.
var ErrUnknownToken = errors.New("unknown access token")

// The roles of principals.
const (
	RoleAuthority = "authority" // pushes its own status changes; the default
	RoleOperator  = "operator"  // runs the cluster: takes backups of it
	RoleHolders   = "holders"   // the holder platform: acts on behalf of holders
	RoleRequester = "requester" // an office that sends queries and issues nothing
	RoleMirror    = "mirror"    // a mirror of this province: see mirrors.go
)

// A Principal is the owner of a token or a certificate. Only an authority may push status events,
// and only its own.
type Principal struct {
	// for logs
	Name string `yaml:"name" json:"name"`
	// authority (default), operator, holders, requester or mirror
	Role string `yaml:"role,omitempty" json:"role,omitzero"`
	// 统一社会信用代码; empty for other roles
	Authority string `yaml:"authority,omitempty" json:"authority,omitzero"`
	// 统一社会信用代码; only with the role requester
	Office string `yaml:"office,omitempty" json:"office,omitzero"`
	// SM3 of the token or certificate, hexadecimal; a token itself is stored nowhere
	Digest string `yaml:"digest" json:"digest"`

	// DER in base64; empty for a token
	Certificate string `yaml:"certificate,omitempty" json:"certificate,omitzero"`
	// random; tells a new enrolment of a certificate from one that was removed
	Enrolment string `yaml:"enrolment,omitempty" json:"enrolment,omitzero"`
	// a program: it cannot sign in to the console or decide proposals
	Machine bool `yaml:"machine,omitempty" json:"machine,omitzero"`
	// another name of the owner, such as the account at the identity provider
	Person string `yaml:"person,omitempty" json:"person,omitzero"`

	// Only with the role mirror.
	// GB/T 2260 code of its city
	Region string `yaml:"region,omitempty" json:"region,omitzero"`
	// the URL that the address list publishes; may be empty
	Address string `yaml:"address,omitempty" json:"address,omitzero"`
	// it may fetch the subject keys of all provinces
	SubjectKeys bool `yaml:"subjectKeys,omitempty" json:"subjectKeys,omitzero"`

	enrolled *certs.Certificate
}

// Operator reports whether the principal runs the cluster.
func (p Principal) Operator() bool { return p.Role == RoleOperator }

// Holders reports whether the principal is the holder platform.
func (p Principal) Holders() bool { return p.Role == RoleHolders }

// Requester returns the 统一社会信用代码 in whose name the principal may send queries, or "".
func (p Principal) Requester() string { return cmp.Or(p.Authority, p.Office) }

// MaySeeUses reports whether the principal may read records of use. An authority reads those of the
// credentials it issued, the holder platform reads all, and an operator none.
func (p Principal) MaySeeUses() bool { return p.Authority != "" || p.Holders() }

// complete reports whether the principal has the fields that its role requires.
func (p Principal) complete() bool {
	_, err := trust.ParseDigest(p.Digest)
	if err != nil || p.Name == "" || (p.Office != "") != (p.Role == RoleRequester) {
		return false
	}

	switch p.Role {
	case "", RoleAuthority:
		return p.Authority != ""
	case RoleOperator, RoleHolders, RoleRequester, RoleMirror:
		return p.Authority == ""
	}

	return false
}

// Entry identifies the entry across edits of its name or rights. A removal names it.
func (p Principal) Entry() string { return strings.TrimSuffix(p.Digest+"/"+p.Enrolment, "/") }

// Equal reports whether two entries have the same fields. The operator == also compares the
// addresses of parsed certificates.
func (p Principal) Equal(other Principal) bool {
	p.enrolled = nil
	other.enrolled = nil
	return p == other
}

// maxEnrolment bounds Principal.Enrolment, in bytes.
const maxEnrolment = 32

// Check parses the certificates of all in place. It fails at the first entry that is incomplete or
// repeats a digest. The error starts with its index in brackets.
func Check(all []Principal) error {
	seen := map[string]bool{}
	for i, p := range all {
		if !p.complete() || len(p.Enrolment) > maxEnrolment {
			return fmt.Errorf(
				"[%d] needs name, the digest of a token, and either an authority or role: operator, holders or mirror, or role: requester with an office",
				i,
			)
		}

		if seen[p.Digest] {
			return fmt.Errorf("[%d] has the digest of an earlier entry; delete one of them", i)
		}

		seen[p.Digest] = true
		if err := p.CheckMirror(); err != nil {
			return fmt.Errorf("[%d]: %w", i, err)
		}

		if err := all[i].parseCertificate(); err != nil {
			return fmt.Errorf("[%d].certificate: %w", i, err)
		}
	}

	return nil
}

// An Authenticator returns the holder of a bearer token, or an error if the token is not valid now.
type Authenticator interface {
	Principal(token string) (Principal, error)
}

// NewToken returns a fresh token of 256 random bits and its digest.
func NewToken() (token string, digest trust.Digest) {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	token = TokenPrefix + base64.RawURLEncoding.EncodeToString(b[:])
	return token, sm3.Sum([]byte(token))
}

// Tokens looks up the principals in force. A lookup takes no lock. It is safe for concurrent use.
type Tokens struct {
	clock   func() time.Time // for the validity of certificates
	current atomic.Pointer[snapshot]

	mu      sync.Mutex   // orders the calls of Set
	observe func(Change) // may be nil
}

// A snapshot is replaced and never changed.
type snapshot struct {
	Source
	principals map[string]Principal // by digest
	mirrors    []Principal          // by name
}

// A Source describes the province settings that the principals come from.
type Source struct {
	Number            uint64
	Digest            trust.Digest
	MachineTokensOnly bool // refuse tokens without Principal.Machine
}

// NewTokens returns Tokens that know nobody. A nil clock means time.Now.
func NewTokens(clock func() time.Time) *Tokens {
	if clock == nil {
		clock = time.Now
	}

	t := &Tokens{clock: clock}
	t.current.Store(new(snapshot))
	return t
}

// Set replaces the principals, which must have passed Check.
func (t *Tokens) Set(from Source, all []Principal) {
	next := &snapshot{from, make(map[string]Principal, len(all)), MirrorsOf(all)}
	for _, p := range all {
		next.principals[p.Digest] = p
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.report(t.current.Swap(next).principals)
}

// Principal returns the holder of token, or ErrUnknownToken or ErrCertificateRequired.
func (t *Tokens) Principal(token string) (Principal, error) {
	// The key is the digest of a 256-bit secret, so the lookup time reveals nothing about the secret.
	s := t.current.Load()
	p, known := s.principals[sm3.Sum([]byte(token)).String()]
	if !known || p.enrolled != nil { // a certificate is public, so its bytes are no token
		return Principal{}, ErrUnknownToken
	}

	return t.usable(s, p)
}

// ByDigest returns the principal with the given Digest if it may sign in now. It authenticates
// nobody: a digest is not a secret.
func (t *Tokens) ByDigest(digest string) (Principal, error) {
	s := t.current.Load()
	if p, known := s.principals[digest]; known {
		return t.usable(s, p)
	}

	return Principal{}, ErrUnknownToken
}

// BearerToken returns the token of an Authorization header, or "".
func BearerToken(header string) string {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}

	return strings.TrimSpace(token)
}
