package access

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// The functions that take a path edit access.yaml in a key directory, which holds the draft of the
// entries. No node reads that file.

type tokenFile struct {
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
	return saveTokenFile(path, &tokenFile{Tokens: append([]Principal{}, principals...)})
}

// OpenTokens returns Tokens with the entries that the file at path has now, for a server without
// province settings.
func OpenTokens(path string) (*Tokens, error) {
	principals, err := ListPrincipals(path)
	t := NewTokens(nil)
	t.Set(SettingsInfo{}, principals)
	return t, err
}

func readTokenFile(path string) (*tokenFile, error) {
	data, err := keyfile.ReadUpTo(path, maxTokenFileBytes)
	if err != nil {
		return nil, err
	}

	data = bytes.ReplaceAll(charset.DecodeBOM(data), []byte("\r\n"), []byte("\n")) // saved on Windows
	if text := bytes.TrimSpace(data); !bytes.HasSuffix(text, []byte(endMarker)) && string(text) != emptyTokenFile {
		return nil, fmt.Errorf("reading the access tokens in %s: the last line is not `...`, so the file was truncated; restore it, or add that line",
			path)
	}

	var file tokenFile
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	if err := dec.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the access tokens in %s: %w", path, err)
	}

	if err := CheckPrincipals(file.Tokens); err != nil {
		return nil, fmt.Errorf("reading the access tokens in %s: tokens%w", path, err)
	}

	return &file, nil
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

// AddPrincipals adds a token for each principal to the file at path, in a single write. It first
// passes each token to deliver, so that no token becomes valid without having been stored. If any
// name is already in use, it changes nothing.
func AddPrincipals(path string, principals []Principal, deliver func(principal Principal, token string) error) error {
	file := &tokenFile{}
	if _, err := os.Stat(path); err == nil {
		if file, err = readTokenFile(path); err != nil {
			return err
		}
	}

	usedNames := make(map[string]bool, len(file.Tokens))
	for _, p := range file.Tokens {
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

		file.Tokens = append(file.Tokens, principal)
	}

	return saveTokenFile(path, file)
}

func saveTokenFile(path string, file *tokenFile) error {
	text, err := yaml.Marshal(file)
	if err != nil {
		return err
	}

	text = append(bytes.TrimSpace(text), endMarker+"\n"...)
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := readTokenFile(path)
		return err
	})
}
