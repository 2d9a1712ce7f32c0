// Package profile reads and writes profiles, which spare a user the same flags on every command. A
// profile is one file with a province's node addresses, their CA, and a token or a certificate
// (docs/formats/profile.md).
//
// A command may be pointed at any other address, and must not send the token there. Profile.Owns
// tells whether an address belongs to the profile. The package opens no connection.
package profile

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// File is the name of the profile that commands find in a directory.
const File = "hutong.profile"

const (
	maxBytes     = 1 << 20
	maxNameRunes = 128
)

// A Profile is the content of a profile file. Only Name and Nodes are required.
type Profile struct {
	// shown to the user, such as police
	Name string `json:"name"`
	// of the nodes
	Province trust.Province `json:"province,omitzero"`
	// addresses as client.New reads them, one in each element
	Nodes []string `json:"nodes"`
	// PEM; only SM2 certificates select TLCP; empty selects the system's CAs
	CA string `json:"ca,omitzero"`
	// an access token, or the text of a token file that a key server has wrapped
	Token string `json:"token,omitzero"`

	// The files of certificates whose keys lie beside them. In the file, a relative path starts at
	// the profile's directory.
	TLCPCertificate string `json:"tlcpCertificate,omitzero"`
	Login           string `json:"login,omitzero"`

	Region   string   `json:"region,omitzero"`   // see client.Config
	Discover []string `json:"discover,omitzero"` // likewise
}

// Owns reports whether addresses, with commas between them, are all among the profile's nodes. A
// nil profile owns none.
func (p *Profile) Owns(addresses string) bool {
	if p == nil {
		return false
	}

	for address := range strings.SplitSeq(addresses, ",") {
		if !slices.ContainsFunc(p.Nodes, func(own string) bool { return base(own) == base(address) }) {
			return false
		}
	}

	return true
}

// IsMirror reports whether the profile lists an address as a mirror, which must get no token.
func (p *Profile) IsMirror(address string) bool {
	return slices.ContainsFunc(p.Nodes, func(own string) bool {
		return strings.HasPrefix(own, client.MirrorPrefix) && base(own) == base(address)
	})
}

func base(address string) string {
	return strings.TrimRight(strings.TrimPrefix(strings.TrimSpace(address), client.MirrorPrefix), "/")
}

// Check fails if a field is unusable. The error never contains the token.
func (p *Profile) Check() error {
	switch block, _ := pem.Decode([]byte(p.CA)); {
	case p.Name == "" || utf8.RuneCountInString(p.Name) > maxNameRunes || strings.ContainsFunc(p.Name, unprintable):
		return fmt.Errorf("the name must have 1 to %d printable characters", maxNameRunes)
	case len(p.Nodes) == 0 || slices.ContainsFunc(p.Nodes, func(a string) bool { return strings.Contains(a, ",") }):
		return errors.New("nodes must list one address in each entry, and at least one")
	case p.CA != "" && (block == nil || strings.Contains(p.CA, "PRIVATE KEY")):
		return errors.New("the CA must be PEM certificates, without a key")
	case strings.ContainsFunc(p.Token, func(r rune) bool { return r <= ' ' || r > '~' }) &&
		!keyclient.IsFile([]byte(p.Token)):
		return errors.New("the token has characters that no token has")
	case strings.ContainsFunc(p.TLCPCertificate+p.Login+strings.Join(p.Nodes, ""), unprintable):
		return errors.New("an address or a path has unprintable characters")
	}

	c, err := client.New(strings.Join(p.Nodes, ","), client.Config{Region: p.Region, Discover: p.Discover})
	if err == nil {
		c.Close()
	}

	return err
}

func unprintable(r rune) bool { return !unicode.IsGraphic(r) }

// Read returns the checked profile at path, with absolute paths. It accepts a byte order mark, CRLF
// and any mode, because a profile travels by mail and USB stick. The error wraps fs.ErrNotExist if
// there is no file.
func Read(path string) (*Profile, error) {
	return read(path, func(os.FileInfo) error { return nil })
}

func read(path string, admit func(os.FileInfo) error) (*Profile, error) {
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

	if err := admit(info); err != nil {
		return nil, err
	}

	data, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err != nil {
		return nil, err
	}

	p := new(Profile)
	// The parser's error is dropped, because it may quote the token.
	if len(data) > maxBytes || strictjson.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), p) != nil {
		return nil, fmt.Errorf("%s is not a profile; ask the province's operator for one", path)
	}

	if err := p.Check(); err != nil {
		return nil, fmt.Errorf("reading the profile %s: %w; ask the province's operator for a new one", path, err)
	}

	for _, file := range []*string{&p.TLCPCertificate, &p.Login} {
		if *file != "" && !filepath.IsAbs(*file) {
			if *file, err = filepath.Abs(filepath.Join(filepath.Dir(path), *file)); err != nil {
				return nil, err
			}
		}
	}

	return p, nil
}

// Marshal returns the content of p's file. It fails like Check.
func Marshal(p *Profile) ([]byte, error) {
	if err := p.Check(); err != nil {
		return nil, err
	}

	data, err := json.MarshalIndent(p, "", "  ")
	return append(data, '\n'), err
}

// Write replaces the file at path atomically and durably. The new file has mode 0600, whatever the
// old one had. It fails like Check.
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
