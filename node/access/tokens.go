// Package access says who may ask a node what: bearer tokens of those who push status changes, the address ranges
// that may ask at all, and a rate limit by address.
//
// Reading and judging need no token: the answers carry no personal data. Lists need none either: they certify
// themselves. Pushing a status change does, on top of the signature that the batch carries.
package access

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/atomicfile"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
)

// TokenPrefix starts every token, so that a leaked one is recognised.
const TokenPrefix = "ht_"

// ErrUnknownToken is returned for a token that the file does not list.
var ErrUnknownToken = errors.New("unknown access token")

// The roles of principals.
const (
	RoleAuthority = "authority" // pushes its own status changes; the default
	RoleOperator  = "operator"  // runs the cluster: takes backups of it
	RoleHolders   = "holders"   // the home platform: sees records of use for holders that it knows, and nothing else
)

// A Principal is who holds a token: an authority, which may push its own status changes and nobody else's, an operator
// of the cluster, who may push none, or the platform that asks for holders.
type Principal struct {
	Name      string `yaml:"name"`                // for logs
	Role      string `yaml:"role,omitempty"`      // authority (default), operator or holders
	Authority string `yaml:"authority,omitempty"` // 统一社会信用代码; of the other roles none
	Digest    string `yaml:"digest"`              // SM3 of the token, hexadecimal; the token itself is stored nowhere
}

// Operator reports whether the principal runs the cluster.
func (p Principal) Operator() bool { return p.Role == RoleOperator }

// Holders reports whether the principal asks for holders and has no other right.
func (p Principal) Holders() bool { return p.Role == RoleHolders }

// MaySeeUses reports whether the principal may read records of use. An authority reads those of the credentials it issued, the holder
// platform reads all, and an operator none.
func (p Principal) MaySeeUses() bool { return p.Authority != "" || p.Holders() }

// complete reports whether what the file says of the principal fits together.
func (p Principal) complete() bool {
	if _, err := trust.ParseDigest(p.Digest); err != nil || p.Name == "" {
		return false
	}
	switch p.Role {
	case "", RoleAuthority:
		return p.Authority != ""
	case RoleOperator, RoleHolders:
		return p.Authority == ""
	}
	return false
}

type tokenFile struct {
	Tokens []Principal `yaml:"tokens"`
}

// maxTokenFile bounds the file: some 8,000 tokens.
const maxTokenFile = 1 << 20

// ending is YAML's end of a document and the last line of the file. A file that was cut off between two tokens looks whole
// but for it. noTokens is what a file may hold without it.
const (
	ending   = "\n..."
	noTokens = "tokens: []"
)

// Create makes the file at path, which names nobody.
func Create(path string) error { return writeTokens(path, &tokenFile{Tokens: []Principal{}}) }

// NewToken returns a fresh token of 256 random bits and its digest.
func NewToken() (token string, digest trust.Digest) {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand stops the program instead
	token = TokenPrefix + base64.RawURLEncoding.EncodeToString(b[:])
	return token, sm3.Sum([]byte(token))
}

// Tokens looks principals up by token. It reads its file again when that has changed, so that a new token needs no
// restart. While the file cannot be read, or was cut off, what it held last stays in force, and the log says why. It may be called
// concurrently.
type Tokens struct {
	path string

	mu         sync.Mutex
	log        *slog.Logger
	checked    time.Time            // when the file was last looked at
	seen       stamp                // the file as it was last read, well or not
	trouble    bool                 // the file could not be read when it was last looked at
	principals map[string]Principal // by digest
}

// A stamp tells one state of the file from the next.
type stamp struct {
	modified time.Time
	size     int64
	mode     os.FileMode
}

// OpenTokens reads the token file at path; an empty path gives a Tokens that knows nobody.
func OpenTokens(path string) (*Tokens, error) {
	t := &Tokens{path: path, log: slog.New(slog.DiscardHandler)}
	if path == "" {
		return t, nil
	}
	return t, t.reload()
}

// LogTo names the log that is told of a file which cannot be used. It is called before the first question.
func (t *Tokens) LogTo(log *slog.Logger) { t.log = log }

// Principal returns the holder of token, or ErrUnknownToken.
func (t *Tokens) Principal(token string) (Principal, error) {
	digest := sm3.Sum([]byte(token)).String()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.path != "" && time.Since(t.checked) > time.Second {
		t.refresh()
	}
	// What is looked up is the digest of a secret of 256 bits: how long that takes tells nothing of the secret.
	if p, ok := t.principals[digest]; ok {
		return p, nil
	}
	return Principal{}, ErrUnknownToken
}

// refresh is reload for a node that runs. The log is told of a fault for as long as it lasts (package quiet makes that rare), and of
// its end. The caller holds mu.
func (t *Tokens) refresh() {
	err := t.reload()
	switch {
	case err == nil && t.trouble:
		t.log.Info("the access tokens can be read again")
		t.trouble = false
	case err != nil:
		t.trouble = true
		t.log.Error("the access tokens cannot be read; those that the file held before stay in force", "error", err)
	}
}

// reload reads the file when it has changed. The caller holds mu, or nobody else has t.
func (t *Tokens) reload() error {
	t.checked = time.Now()
	info, err := os.Stat(t.path)
	if err != nil {
		return fmt.Errorf("reading the access tokens: %w", err)
	}
	now := stamp{info.ModTime(), info.Size(), info.Mode()}
	if now == t.seen && !t.trouble {
		return nil
	}
	file, err := readTokens(t.path)
	if err != nil {
		return err
	}
	t.seen, t.principals = now, make(map[string]Principal, len(file.Tokens))
	for _, p := range file.Tokens {
		t.principals[p.Digest] = p
	}
	return nil
}

func readTokens(path string) (*tokenFile, error) {
	data, err := keyfile.ReadUpTo(path, maxTokenFile)
	if err != nil {
		return nil, err
	}
	if text := bytes.TrimSpace(data); !bytes.HasSuffix(text, []byte(ending)) && string(text) != noTokens {
		return nil, fmt.Errorf("reading the access tokens in %s: the last line is not `...`, so the file was cut off; copy it again, or add that line", path)
	}
	var file tokenFile
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	if err := dec.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the access tokens in %s: %w", path, err)
	}
	for i, p := range file.Tokens {
		if !p.complete() {
			return nil, fmt.Errorf("reading the access tokens in %s: tokens[%d] needs name, the digest of a token, and either an authority or role: operator or holders", path, i)
		}
	}
	return &file, nil
}

// AddToken makes a token for an authority, adds its digest to the file at path (which it creates when absent), and
// returns the token, which is stored nowhere.
func AddToken(path, name, authority string) (string, error) {
	return addToken(path, Principal{Name: name, Authority: authority})
}

// AddOperatorToken is AddToken for an operator of the cluster.
func AddOperatorToken(path, name string) (string, error) {
	return addToken(path, Principal{Name: name, Role: RoleOperator})
}

// AddHoldersToken is AddToken for the platform that asks for holders.
func AddHoldersToken(path, name string) (string, error) {
	return addToken(path, Principal{Name: name, Role: RoleHolders})
}

func addToken(path string, who Principal) (string, error) {
	file := &tokenFile{}
	if _, err := os.Stat(path); err == nil {
		if file, err = readTokens(path); err != nil {
			return "", err
		}
	}
	for _, p := range file.Tokens {
		if p.Name == who.Name {
			return "", fmt.Errorf("adding a token: there is one named %q; choose another name", who.Name)
		}
	}
	token, digest := NewToken()
	who.Digest = digest.String()
	file.Tokens = append(file.Tokens, who)
	return token, writeTokens(path, file)
}

func writeTokens(path string, file *tokenFile) error {
	text, err := yaml.Marshal(file)
	if err != nil {
		return err
	}
	text = append(bytes.TrimSpace(text), ending+"\n"...)
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := readTokens(path)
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
