// Package access controls access to a node's API with bearer tokens, enrolled certificates, allowed address ranges and a rate limit per address.
//
// Reading and verifying need no token, because the responses reveal no stored personal data. Lists need none, because they are signed.
// Pushing status events needs a token in addition to the batch's signature.
package access

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/reload"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// TokenPrefix starts every token, so that a leaked one is recognised.
const TokenPrefix = "ht_"

// ErrUnknownToken is returned for a token that the file does not list.
var ErrUnknownToken = errors.New("unknown access token")

// The roles of principals.
const (
	RoleAuthority = "authority" // pushes its own status changes; the default
	RoleOperator  = "operator"  // runs the cluster: takes backups of it
	RoleHolders   = "holders"   // the holder platform: acts on behalf of holders
	RoleAsker     = "asker"     // an office that asks questions and issues nothing
	RoleMirror    = "mirror"    // a mirror of this province: see mirrors.go
)

// A Principal is the owner of a token or a certificate. Only an authority may push status events, and only its own.
type Principal struct {
	Name      string `yaml:"name" json:"name"`                              // for logs
	Role      string `yaml:"role,omitempty" json:"role,omitzero"`           // authority (default), operator, holders, asker or mirror
	Authority string `yaml:"authority,omitempty" json:"authority,omitzero"` // 统一社会信用代码; empty for other roles
	Office    string `yaml:"office,omitempty" json:"office,omitzero"`       // 统一社会信用代码; only with the role asker
	Digest    string `yaml:"digest" json:"digest"`                          // SM3 of the token or certificate, hexadecimal; a token itself is stored nowhere

	Certificate string `yaml:"certificate,omitempty" json:"certificate,omitzero"` // DER in base64; empty for a token
	Enrolment   string `yaml:"enrolment,omitempty" json:"enrolment,omitzero"`     // random; tells a new enrolment of a certificate from one that was removed
	Machine     bool   `yaml:"machine,omitempty" json:"machine,omitzero"`         // a program: it cannot sign in to the console or decide proposals
	Person      string `yaml:"person,omitempty" json:"person,omitzero"`           // another name of the owner, such as the account at the identity provider

	// Only with the role mirror.
	Region      string `yaml:"region,omitempty" json:"region,omitzero"`           // GB/T 2260 code of its city
	Address     string `yaml:"address,omitempty" json:"address,omitzero"`         // the URL that the address list publishes; may be empty
	SubjectKeys bool   `yaml:"subjectKeys,omitempty" json:"subjectKeys,omitzero"` // it may fetch the subject keys of all provinces

	enrolled *certs.Certificate
}

// Operator reports whether the principal runs the cluster.
func (p Principal) Operator() bool { return p.Role == RoleOperator }

// Holders reports whether the principal is the holder platform.
func (p Principal) Holders() bool { return p.Role == RoleHolders }

// Asker returns the 统一社会信用代码 in whose name the principal may ask questions, or "".
func (p Principal) Asker() string { return cmp.Or(p.Authority, p.Office) }

// MaySeeUses reports whether the principal may read records of use. An authority reads those of the credentials it issued, the holder
// platform reads all, and an operator none.
func (p Principal) MaySeeUses() bool { return p.Authority != "" || p.Holders() }

// complete reports whether the principal has the fields that its role requires.
func (p Principal) complete() bool {
	if _, err := trust.ParseDigest(p.Digest); err != nil || p.Name == "" || (p.Office != "") != (p.Role == RoleAsker) {
		return false
	}
	switch p.Role {
	case "", RoleAuthority:
		return p.Authority != ""
	case RoleOperator, RoleHolders, RoleAsker, RoleMirror:
		return p.Authority == ""
	}
	return false
}

// Entry identifies the entry across edits of its name or rights. A removal names it.
func (p Principal) Entry() string { return strings.TrimSuffix(p.Digest+"/"+p.Enrolment, "/") }

// Equal reports whether two entries have the same fields. The operator == also compares the addresses of parsed certificates.
func (p Principal) Equal(other Principal) bool {
	p.enrolled, other.enrolled = nil, nil
	return p == other
}

// maxEnrolment bounds Principal.Enrolment, in bytes.
const maxEnrolment = 32

// Check parses the certificates of all in place. It fails at the first entry that is incomplete or repeats a digest. The error starts
// with its index in brackets.
func Check(all []Principal) error {
	seen := map[string]bool{}
	for i, p := range all {
		if !p.complete() || len(p.Enrolment) > maxEnrolment {
			return fmt.Errorf("[%d] needs name, the digest of a token, and either an authority or role: operator, holders or mirror, or role: asker with an office", i)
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

type tokenFile struct {
	Tokens []Principal `yaml:"tokens"`
	digest trust.Digest
}

// maxTokenFile is the size limit of the file: about 8,000 tokens or 1,000 certificates.
const maxTokenFile = 1 << 20

// The file must end with YAML's end-of-document marker, which reveals truncation between two tokens. Only noTokens is valid without it.
const (
	endMarker = "\n..."
	noTokens  = "tokens: []"
)

// Create writes a token file without tokens.
func Create(path string) error { return writeTokens(path, &tokenFile{Tokens: []Principal{}}) }

// NewToken returns a fresh token of 256 random bits and its digest.
func NewToken() (token string, digest trust.Digest) {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	token = TokenPrefix + base64.RawURLEncoding.EncodeToString(b[:])
	return token, sm3.Sum([]byte(token))
}

// Tokens looks up principals by token and reloads its file when it changes. While the file is unreadable or truncated, the previous
// tokens stay in force and the error is logged. It is safe for concurrent use.
type Tokens struct {
	path    string
	options Options

	mu         sync.Mutex
	log        *slog.Logger
	checked    time.Time // time of the last check for changes
	watch      *reload.Watch
	failing    bool                 // the last reload failed
	principals map[string]Principal // by digest
	mirrors    []Principal          // by name; replaced, never changed
	digest     trust.Digest         // of the file in force
	observe    func(Change)         // may be nil
}

// OpenTokens reads the token file at path. With an empty path, every token is unknown.
func OpenTokens(path string) (*Tokens, error) { return Open(path, Options{}) }

// Options restrict what Tokens accepts.
type Options struct {
	Signed            *signedfile.Verifier // checks the file at each reading; may be nil
	MachineTokensOnly bool                 // refuse tokens without Principal.Machine
	Clock             func() time.Time     // for the validity of certificates; nil means time.Now
}

// Open is OpenTokens with options.
func Open(path string, o Options) (*Tokens, error) {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	t := &Tokens{path: path, options: o, watch: reload.NewWatch(path), log: slog.New(slog.DiscardHandler)}
	if path == "" {
		return t, nil
	}
	return t, t.reload()
}

// LogTo sets the logger for reload errors. It must be called before the first lookup.
func (t *Tokens) LogTo(log *slog.Logger) { t.log = log }

// Principal returns the holder of token, or ErrUnknownToken or ErrCertificateRequired.
func (t *Tokens) Principal(token string) (Principal, error) {
	p, known := t.lookup(sm3.Sum([]byte(token)).String())
	if !known || p.enrolled != nil { // a certificate is public, so its bytes are no token
		return Principal{}, ErrUnknownToken
	}
	return t.usable(p)
}

// ByDigest returns the principal with the given Digest if it may sign in now. It authenticates nobody: a digest is not a secret.
func (t *Tokens) ByDigest(digest string) (Principal, error) {
	if p, known := t.lookup(digest); known {
		return t.usable(p)
	}
	return Principal{}, ErrUnknownToken
}

func (t *Tokens) lookup(digest string) (Principal, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.principals[digest]; !known && !t.failing {
		t.checked = time.Time{} // the token may just have been added; an unchanged file costs one stat
	}
	t.refresh()
	// The key is the digest of a 256-bit secret, so the lookup time reveals nothing about the secret.
	p, known := t.principals[digest]
	return p, known
}

// Stale reports whether the file is unusable, so that earlier tokens are still in force.
func (t *Tokens) Stale() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refresh()
	return t.failing
}

// refresh reloads the file at most once a second.
// It logs each failure (package loglimit suppresses repeats) and the recovery. The caller holds mu.
// It does not use a reload.Pace: other callers must wait, or a withdrawn token would work during the reading.
func (t *Tokens) refresh() {
	if t.path == "" || time.Since(t.checked) <= reload.Interval {
		return
	}
	err := t.reload()
	switch {
	case err == nil && t.failing:
		t.log.Info("the access tokens can be read again")
		t.failing = false
	case err != nil:
		t.failing = true
		t.log.Error("the access tokens cannot be read; the previous tokens stay in force", "error", err)
	}
}

// reload reads the file if it has changed. The caller holds mu or has exclusive access to t.
func (t *Tokens) reload() error {
	t.checked = time.Now()
	changed, err := t.watch.Changed()
	if err != nil {
		return fmt.Errorf("reading the access tokens: %w", err)
	}
	if !changed && !t.failing {
		return nil
	}
	file, err := readTokens(t.path, t.options.Signed)
	if err != nil {
		return err
	}
	defer t.report(t.principals)
	t.digest, t.mirrors = file.digest, MirrorsOf(file.Tokens)
	t.principals = make(map[string]Principal, len(file.Tokens))
	for _, p := range file.Tokens {
		t.principals[p.Digest] = p
	}
	return nil
}

func readTokens(path string, signed *signedfile.Verifier) (*tokenFile, error) {
	data, err := keyfile.ReadUpTo(path, maxTokenFile)
	if err != nil {
		return nil, err
	}
	if err := signed.Check(path, signedfile.Access, data); err != nil {
		return nil, err
	}
	data = bytes.ReplaceAll(bytes.TrimPrefix(data, []byte("\ufeff")), []byte("\r\n"), []byte("\n")) // saved on Windows
	if text := bytes.TrimSpace(signedfile.Body(data)); !bytes.HasSuffix(text, []byte(endMarker)) && string(text) != noTokens {
		return nil, fmt.Errorf("reading the access tokens in %s: the last line is not `...`, so the file was cut off; copy it again, or add that line", path)
	}
	var file tokenFile
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	if err := dec.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the access tokens in %s: %w", path, err)
	}
	if err := Check(file.Tokens); err != nil {
		return nil, fmt.Errorf("reading the access tokens in %s: tokens%w", path, err)
	}
	file.digest = sm3.Sum(data)
	return &file, nil
}

// AddToken returns a new token for an authority and adds its digest to the file at path, creating the file if necessary.
func AddToken(path, name, authority string) (string, error) {
	return Add(path, Principal{Name: name, Authority: authority})
}

// AddOperatorToken is AddToken for an operator of the cluster.
func AddOperatorToken(path, name string) (string, error) {
	return Add(path, Principal{Name: name, Role: RoleOperator})
}

// AddHoldersToken is AddToken for the holder platform.
func AddHoldersToken(path, name string) (string, error) {
	return Add(path, Principal{Name: name, Role: RoleHolders})
}

// AddAskerToken is AddToken for an office that only asks questions.
func AddAskerToken(path, name, office string) (string, error) {
	return Add(path, Principal{Name: name, Role: RoleAsker, Office: office})
}

// Add is AddToken for any role. It sets who.Digest.
func Add(path string, who Principal) (token string, err error) {
	err = AddAll(path, []Principal{who}, func(_ Principal, made string) error {
		token = made
		return nil
	})
	return token, err
}

// AddAll adds a token for each principal to the file at path, in one write. It first passes each token to deliver, so no token counts
// that was not stored. If a name is in use, it does nothing.
func AddAll(path string, all []Principal, deliver func(who Principal, token string) error) error {
	file := &tokenFile{}
	if _, err := os.Stat(path); err == nil {
		if file, err = readTokens(path, nil); err != nil {
			return err
		}
	}
	for _, who := range all {
		if slices.ContainsFunc(file.Tokens, func(p Principal) bool { return p.Name == who.Name }) {
			return fmt.Errorf("adding a token: there is one named %q; choose another name", who.Name)
		}
	}
	for _, who := range all {
		token, digest := NewToken()
		who.Digest = digest.String()
		if err := deliver(who, token); err != nil {
			return err
		}
		file.Tokens = append(file.Tokens, who)
	}
	return writeTokens(path, file)
}

func writeTokens(path string, file *tokenFile) error {
	text, err := yaml.Marshal(file)
	if err != nil {
		return err
	}
	text = append(bytes.TrimSpace(text), endMarker+"\n"...)
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := readTokens(path, nil)
		return err
	})
}

// BearerToken returns the token of an Authorization header, or "".
func BearerToken(header string) string {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}
