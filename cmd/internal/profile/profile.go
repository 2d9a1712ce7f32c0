// Package profile reads and writes profiles, which save a user from repeating the same flags on
// every command. A profile is one file with a province's node addresses, their CA, and a token or a
// certificate (docs/formats/profile.md).
//
// A command may be pointed at any other address, and must not send the token there.
// Profile.HasAddresses tells whether an address belongs to the profile. The package opens no
// connection.
package profile

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// FileName is the name of the profile that commands find in a directory.
const FileName = "hutong.profile"

const (
	maxFileBytes = 1 << 20
	maxNameRunes = 128
)

// A Profile is the content of a profile file. Only Name and Nodes are required.
type Profile struct {
	// Name is shown to the user, for example "police".
	Name string `json:"name"`
	// Province is the province that the nodes belong to.
	Province trust.Province `json:"province,omitzero"`
	// Nodes holds one address per element, in the form that client.New accepts.
	Nodes []string `json:"nodes"`
	// CA holds PEM certificates. If they are all SM2 certificates, TLCP is used. If CA is empty,
	// the system's CAs are used.
	CA string `json:"ca,omitzero"`
	// Token is an access token, or the text of a token file that a key server has wrapped.
	Token string `json:"token,omitzero"`

	// TLCPCertificate and Login are the paths of certificates whose keys are stored next to them.
	// In the profile file, a relative path is relative to the profile's directory.
	TLCPCertificate string `json:"tlcpCertificate,omitzero"`
	Login           string `json:"login,omitzero"`

	Region   string   `json:"region,omitzero"`   // see client.Config
	Discover []string `json:"discover,omitzero"` // see client.Config
}

// HasAddresses reports whether all of the comma-separated addresses are among the profile's nodes.
// A nil profile has no addresses.
func (p *Profile) HasAddresses(addresses string) bool {
	if p == nil {
		return false
	}

	for address := range strings.SplitSeq(addresses, ",") {
		if !slices.ContainsFunc(p.Nodes, func(node string) bool { return baseURL(node) == baseURL(address) }) {
			return false
		}
	}

	return true
}

// IsMirror reports whether the profile lists an address as a mirror, which must never be sent a
// token.
func (p *Profile) IsMirror(address string) bool {
	return slices.ContainsFunc(p.Nodes, func(node string) bool {
		return strings.HasPrefix(node, client.MirrorPrefix) && baseURL(node) == baseURL(address)
	})
}

func baseURL(address string) string {
	return strings.TrimRight(strings.TrimPrefix(strings.TrimSpace(address), client.MirrorPrefix), "/")
}

// Validate returns an error if a field is unusable. The error never contains the token.
func (p *Profile) Validate() error {
	switch block, _ := pem.Decode([]byte(p.CA)); {
	case p.Name == "" || utf8.RuneCountInString(p.Name) > maxNameRunes || strings.ContainsFunc(p.Name, isUnprintable):
		return fmt.Errorf("the name must have 1 to %d printable characters", maxNameRunes)
	case len(p.Nodes) == 0 || slices.ContainsFunc(p.Nodes, func(a string) bool { return strings.Contains(a, ",") }):
		return errors.New("\"nodes\" must have at least one entry, with exactly one address in each")
	case p.CA != "" && (block == nil || strings.Contains(p.CA, "PRIVATE KEY")):
		return errors.New("the CA must consist of PEM certificates and must not contain a private key")
	case strings.ContainsFunc(p.Token, func(r rune) bool { return r <= ' ' || r > '~' }) &&
		!keyclient.IsWrappedKey([]byte(p.Token)):
		return errors.New("the token contains invalid characters")
	case strings.ContainsFunc(p.TLCPCertificate+p.Login+strings.Join(p.Nodes, ""), isUnprintable):
		return errors.New("an address or a path contains unprintable characters")
	}

	c, err := client.New(strings.Join(p.Nodes, ","), client.Config{Region: p.Region, DiscoveryAllowlist: p.Discover})
	if err == nil {
		c.Close()
	}

	return err
}

func isUnprintable(r rune) bool { return !unicode.IsGraphic(r) }

// Read reads and validates the profile at path, and makes the paths in it absolute. It accepts a
// byte order mark, CRLF and any file mode, because profiles travel by mail and USB stick. The error
// wraps fs.ErrNotExist if there is no file.
func Read(path string) (*Profile, error) {
	return readWithCheck(path, func(os.FileInfo) error { return nil })
}

func readWithCheck(path string, checkFile func(os.FileInfo) error) (*Profile, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("%s is not a profile; ask the province's operator for one", path)
	}

	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if err := checkFile(info); err != nil {
		return nil, err
	}

	data, err := userfile.ReadOpen(f, maxFileBytes)
	if err != nil {
		return nil, err
	}

	p := new(Profile)
	// The parser's error is dropped, because it may quote the token.
	if strictjson.Unmarshal(charset.DecodeBOM(data), p) != nil {
		return nil, fmt.Errorf("%s is not a profile; ask the province's operator for one", path)
	}

	if err := p.Validate(); err != nil {
		return nil, fmt.Errorf("reading the profile %s: %w; ask the province's operator for a new one", path, err)
	}

	for _, certPath := range []*string{&p.TLCPCertificate, &p.Login} {
		if *certPath != "" && !filepath.IsAbs(*certPath) {
			if *certPath, err = filepath.Abs(filepath.Join(filepath.Dir(path), *certPath)); err != nil {
				return nil, err
			}
		}
	}

	return p, nil
}

// Marshal returns the content of p's file. It returns an error if p fails Validate.
func Marshal(p *Profile) ([]byte, error) {
	if err := p.Validate(); err != nil {
		return nil, err
	}

	data, err := json.MarshalIndent(p, "", "  ")
	return append(data, '\n'), err
}

// Write replaces the file at path atomically and durably. The new file has mode 0600, regardless of
// the old file's mode. Write returns an error if p fails Validate.
func Write(path string, p *Profile) error {
	data, err := Marshal(p)
	if err != nil {
		return err
	}

	return atomicfile.Write(path, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}
