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
)

// The functions that take a path edit access.yaml in a key directory, which is the draft of the
// entries. No node reads that file.

type tokenFile struct {
	Tokens []Principal `yaml:"tokens"`
}

// maxTokenFile is the size limit of the file: about 8,000 tokens or 1,000 certificates.
const maxTokenFile = 1 << 20

// The file must end with YAML's end-of-document marker, which reveals truncation between two
// tokens. Only noTokens is valid without it.
const (
	endMarker = "\n..."
	noTokens  = "tokens: []"
)

// Create writes a token file without tokens.
func Create(path string) error { return Write(path, nil) }

// Write replaces the token file at path by one with the given entries.
func Write(path string, all []Principal) error {
	return writeTokens(path, &tokenFile{Tokens: append([]Principal{}, all...)})
}

// OpenTokens returns Tokens with the entries that the file at path has now, for a server without
// province settings.
func OpenTokens(path string) (*Tokens, error) {
	all, err := List(path)
	t := NewTokens(nil)
	t.Set(Source{}, all)
	return t, err
}

func readTokens(path string) (*tokenFile, error) {
	data, err := keyfile.ReadUpTo(path, maxTokenFile)
	if err != nil {
		return nil, err
	}

	data = bytes.ReplaceAll(bytes.TrimPrefix(data, []byte("\ufeff")), []byte("\r\n"), []byte("\n")) // saved on Windows
	if text := bytes.TrimSpace(data); !bytes.HasSuffix(text, []byte(endMarker)) && string(text) != noTokens {
		return nil, fmt.Errorf(
			"reading the access tokens in %s: the last line is not `...`, so the file was cut off; restore it, or add that line",
			path,
		)
	}

	var file tokenFile
	dec := yaml.NewDecoder(bytes.NewReader(data), yaml.Strict())
	if err := dec.Decode(&file); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading the access tokens in %s: %w", path, err)
	}

	if err := Check(file.Tokens); err != nil {
		return nil, fmt.Errorf("reading the access tokens in %s: tokens%w", path, err)
	}

	return &file, nil
}

// AddToken returns a new token for an authority and adds its digest to the file at path, creating
// the file if necessary.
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

// AddRequesterToken is AddToken for an office that only sends queries.
func AddRequesterToken(path, name, office string) (string, error) {
	return Add(path, Principal{Name: name, Role: RoleRequester, Office: office})
}

// Add is AddToken for any role. It sets who.Digest.
func Add(path string, who Principal) (token string, err error) {
	err = AddAll(path, []Principal{who}, func(_ Principal, made string) error {
		token = made
		return nil
	})

	return token, err
}

// AddAll adds a token for each principal to the file at path, in one write. It first passes each
// token to deliver, so no token counts that was not stored. If a name is in use, it does nothing.
func AddAll(path string, all []Principal, deliver func(who Principal, token string) error) error {
	file := &tokenFile{}
	if _, err := os.Stat(path); err == nil {
		if file, err = readTokens(path); err != nil {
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
		_, err := readTokens(path)
		return err
	})
}
