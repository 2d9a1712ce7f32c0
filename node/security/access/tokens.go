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
	RoleOperator  = "operator"  // runs the cluster and takes its backups
	RoleHolders   = "holders"   // the holder platform: acts on behalf of holders
	RoleRequester = "requester" // an office that sends queries and issues nothing
	RoleMirror    = "mirror"    // a mirror of this province: see mirrors.go
)

// A Principal is the owner of a token or a certificate. Only an authority may push status events,
// and only its own.
type Principal struct {
	// Name identifies the principal in logs.
	Name string `yaml:"name" json:"name"`
	// Role is authority (the default), operator, holders, requester or mirror.
	Role string `yaml:"role,omitempty" json:"role,omitzero"`
	// Authority is an authority's 统一社会信用代码. It is empty for other roles.
	Authority string `yaml:"authority,omitempty" json:"authority,omitzero"`
	// Office is a requester's 统一社会信用代码. It is empty for other roles.
	Office string `yaml:"office,omitempty" json:"office,omitzero"`
	// Digest is the hexadecimal SM3 hash of the token or certificate. The token itself is not
	// stored anywhere.
	Digest string `yaml:"digest" json:"digest"`

	// Certificate is the base64-encoded DER certificate. It is empty for a token.
	Certificate string `yaml:"certificate,omitempty" json:"certificate,omitzero"`
	// Enrolment is a random value that distinguishes a new enrolment of a certificate from one that
	// was removed.
	Enrolment string `yaml:"enrolment,omitempty" json:"enrolment,omitzero"`
	// Machine marks a program, which cannot sign in to the console or decide proposals.
	Machine bool `yaml:"machine,omitempty" json:"machine,omitzero"`
	// Person is another name for the owner, such as their account at the identity provider.
	Person string `yaml:"person,omitempty" json:"person,omitzero"`

	// Region is the GB/T 2260 code of a mirror's city. It is empty for other roles.
	Region string `yaml:"region,omitempty" json:"region,omitzero"`
	// Address is the mirror's URL as published in the address list. It may be empty.
	Address string `yaml:"address,omitempty" json:"address,omitzero"`
	// SubjectKeys allows a mirror to fetch the subject keys of all provinces.
	SubjectKeys bool `yaml:"subjectKeys,omitempty" json:"subjectKeys,omitzero"`

	enrolledCert *certs.Certificate
}

// IsOperator reports whether the principal runs the cluster.
func (p Principal) IsOperator() bool { return p.Role == RoleOperator }

// IsHolderPlatform reports whether the principal is the holder platform.
func (p Principal) IsHolderPlatform() bool { return p.Role == RoleHolders }

// RequesterCode returns the 统一社会信用代码 in whose name the principal may send queries, or "".
func (p Principal) RequesterCode() string { return cmp.Or(p.Authority, p.Office) }

// CanReadUsageRecords reports whether the principal may read usage records. An authority reads
// those of the credentials it issued, the holder platform reads all, and an operator none.
func (p Principal) CanReadUsageRecords() bool { return p.Authority != "" || p.IsHolderPlatform() }

// hasRequiredFields reports whether the principal has the fields that its role requires.
func (p Principal) hasRequiredFields() bool {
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

// EntryID returns an ID for the entry that stays the same when its name or rights are edited.
// Removals refer to this ID.
func (p Principal) EntryID() string { return strings.TrimSuffix(p.Digest+"/"+p.Enrolment, "/") }

// Equal reports whether two entries have the same fields. The == operator would also compare the
// addresses of parsed certificates.
func (p Principal) Equal(other Principal) bool {
	p.enrolledCert = nil
	other.enrolledCert = nil
	return p == other
}

// maxEnrolmentBytes bounds Principal.Enrolment, in bytes.
const maxEnrolmentBytes = 32

// CheckPrincipals validates principals and parses their certificates in place. It fails at the
// first entry that is incomplete or has a duplicate digest. The error starts with that entry's
// index in brackets.
func CheckPrincipals(principals []Principal) error {
	seenDigests := map[string]bool{}
	for i, p := range principals {
		if !p.hasRequiredFields() || len(p.Enrolment) > maxEnrolmentBytes {
			return fmt.Errorf("[%d] must have a name, the digest of a token, and one of the following: an authority; role: operator, holders or mirror; or role: requester with an office",
				i)
		}

		if seenDigests[p.Digest] {
			return fmt.Errorf("[%d] has the same digest as an earlier entry; delete one of them", i)
		}

		seenDigests[p.Digest] = true
		if err := p.CheckMirror(); err != nil {
			return fmt.Errorf("[%d]: %w", i, err)
		}

		if err := principals[i].parseCertificate(); err != nil {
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

	mu       sync.Mutex             // serialises calls to Set
	observer func(PrincipalsChange) // may be nil
}

// A snapshot is immutable. An update replaces the whole value.
type snapshot struct {
	SettingsInfo
	principalsByDigest map[string]Principal
	mirrors            []Principal // sorted by name
}

// A SettingsInfo describes the province settings that the principals come from.
type SettingsInfo struct {
	Number            uint64
	Digest            trust.Digest
	MachineTokensOnly bool // refuse tokens without Principal.Machine
}

// NewTokens returns Tokens with no principals. A nil clock means time.Now.
func NewTokens(clock func() time.Time) *Tokens {
	if clock == nil {
		clock = time.Now
	}

	t := &Tokens{clock: clock}
	t.current.Store(new(snapshot))
	return t
}

// Set replaces the principals, which must have passed CheckPrincipals.
func (t *Tokens) Set(settings SettingsInfo, principals []Principal) {
	next := &snapshot{settings, make(map[string]Principal, len(principals)), MirrorsOf(principals)}
	for _, p := range principals {
		next.principalsByDigest[p.Digest] = p
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.notifyObserver(t.current.Swap(next).principalsByDigest)
}

// Principal returns the holder of token, or ErrUnknownToken or ErrCertificateRequired.
func (t *Tokens) Principal(token string) (Principal, error) {
	// The key is the digest of a 256-bit secret, so the lookup time reveals nothing about the secret.
	s := t.current.Load()
	p, ok := s.principalsByDigest[sm3.Sum([]byte(token)).String()]
	if !ok || p.enrolledCert != nil { // a certificate is public, so its bytes must not work as a token
		return Principal{}, ErrUnknownToken
	}

	return t.checkUsable(s, p)
}

// ByDigest returns the principal with the given Digest if it may sign in now. It does not
// authenticate anyone, because a digest is not a secret.
func (t *Tokens) ByDigest(digest string) (Principal, error) {
	s := t.current.Load()
	if p, ok := s.principalsByDigest[digest]; ok {
		return t.checkUsable(s, p)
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
