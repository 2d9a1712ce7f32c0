package access

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// The functions that take a path edit access.yaml in a key directory, which holds the draft of the
// entries. No node reads that file.

type tokenFileContent struct {
	Tokens []Principal `yaml:"tokens"`
}

// maxTokenFileBytes is the size limit of the file: about 100,000 tokens or 15,000 certificates.
const maxTokenFileBytes = 16 << 20

// The file must end with YAML's end-of-document marker, which reveals truncation between two
// tokens. Only emptyTokenFile is valid without it.
const (
	endMarker      = "\n..."
	emptyTokenFile = "tokens: []"
)

// CreateTokenFile writes a token file without tokens.
func CreateTokenFile(path string) error { return WriteTokenFile(path, nil) }

// WriteTokenFile replaces the token file at path by one with the given entries.
func WriteTokenFile(path string, principals []Principal) error {
	return NewTokenFile(path).write(principals)
}

// OpenTokens returns Tokens with the entries that the file at path has now, for a server without
// province settings.
func OpenTokens(path string) (*Tokens, error) {
	principals, err := ListPrincipals(path)
	t := NewTokens(nil)
	t.Set(SettingsInfo{}, principals)
	return t, err
}

// A TokenFile is a token file for a command that uses it several times. It parses each content only once,
// because parsing YAML takes hundreds of times as long as reading it. It still compares the bytes at each use:
// a person may remove a token in an editor while a command waits for an answer, and a later write must not
// bring that token back. It is not safe for concurrent use.
type TokenFile struct {
	path string

	parsedText []byte      // nil until a valid content has been parsed
	principals []Principal // the entries in parsedText
}

// NewTokenFile returns the token file at path, without reading it.
func NewTokenFile(path string) *TokenFile { return &TokenFile{path: path} }

// Principals returns the entries that the file has now. The caller may change them.
func (f *TokenFile) Principals() ([]Principal, error) { return f.read(f.path) }

// read returns the entries at path, which is f.path or the temporary file that will replace it.
func (f *TokenFile) read(path string) ([]Principal, error) {
	data, err := keyfile.ReadUpTo(path, maxTokenFileBytes)
	if err != nil {
		return nil, err
	}

	if len(f.parsedText) == 0 || !bytes.Equal(data, f.parsedText) {
		principals, err := parseTokenFile(path, data)
		if err != nil {
			return nil, err
		}

		f.parsedText = data
		f.principals = principals
	}

	return slices.Clone(f.principals), nil
}

func parseTokenFile(path string, data []byte) ([]Principal, error) {
	data = bytes.ReplaceAll(charset.DecodeBOM(data), []byte("\r\n"), []byte("\n")) // saved on Windows
	if text := bytes.TrimSpace(data); !bytes.HasSuffix(text, []byte(endMarker)) && string(text) != emptyTokenFile {
		return nil, fmt.Errorf("reading the access tokens in %s: the last line is not `...`, so the file was truncated; restore it, or add that line",
			path)
	}

	var file tokenFileContent
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	if err := dec.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the access tokens in %s: %w", path, err)
	}

	if err := CheckPrincipals(file.Tokens); err != nil {
		return nil, fmt.Errorf("reading the access tokens in %s: tokens%w", path, err)
	}

	return file.Tokens, nil
}

// AddToken returns a new token for an authority and adds its digest to the file at path, creating
// the file if necessary.
func AddToken(path, name, authority string) (string, error) {
	return AddPrincipal(path, Principal{Name: name, Authority: authority})
}

// AddOperatorToken is like AddToken, but for an operator of the cluster.
func AddOperatorToken(path, name string) (string, error) {
	return AddPrincipal(path, Principal{Name: name, Role: RoleOperator})
}

// AddHolderPlatformToken is like AddToken, but for the holder platform.
func AddHolderPlatformToken(path, name string) (string, error) {
	return AddPrincipal(path, Principal{Name: name, Role: RoleHolders})
}

// AddRequesterToken is like AddToken, but for an office that only sends queries.
func AddRequesterToken(path, name, office string) (string, error) {
	return AddPrincipal(path, Principal{Name: name, Role: RoleRequester, Office: office})
}

// AddPrincipal is like AddToken, but for any role. It fills in the principal's Digest.
func AddPrincipal(path string, principal Principal) (token string, err error) {
	err = AddPrincipals(path, []Principal{principal}, func(_ Principal, newToken string) error {
		token = newToken
		return nil
	})

	return token, err
}

// AddPrincipals calls TokenFile.Add on the file at path.
func AddPrincipals(path string, principals []Principal, deliver func(principal Principal, token string) error) error {
	return NewTokenFile(path).Add(principals, deliver)
}

// Add adds a token for each principal to the file, in a single write. It first passes each token to
// deliver, so that no token becomes valid without having been stored. If any name is already in use, it
// changes nothing.
func (f *TokenFile) Add(principals []Principal, deliver func(principal Principal, token string) error) error {
	var entries []Principal
	if _, err := os.Stat(f.path); err == nil {
		if entries, err = f.Principals(); err != nil {
			return err
		}
	}

	usedNames := make(map[string]bool, len(entries))
	for _, p := range entries {
		usedNames[p.Name] = true
	}

	for _, principal := range principals {
		if usedNames[principal.Name] {
			return fmt.Errorf("adding a token: the name %q is already in use; choose another name", principal.Name)
		}
	}

	for _, principal := range principals {
		token, digest := NewToken()
		principal.Digest = digest.String()
		if err := deliver(principal, token); err != nil {
			return err
		}

		entries = append(entries, principal)
	}

	return f.write(entries)
}

func (f *TokenFile) write(principals []Principal) error {
	text, err := yaml.Marshal(tokenFileContent{Tokens: append([]Principal{}, principals...)})
	if err != nil {
		return err
	}

	text = append(bytes.TrimSpace(text), endMarker+"\n"...)
	return atomicfile.Replace(f.path, text, func(path string) error {
		_, err := f.read(path)
		return err
	})
}
