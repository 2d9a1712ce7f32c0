// Package bundle defines the one file that an operator carries to a machine to install a node or a
// mirror. It is a flat tar archive with the node's configuration, its encrypted keys and a signed
// manifest of all files. Packages, containers and Kubernetes all use this file.
//
// The manifest itself names the keys that signed it, so Read proves only that the bundle is
// complete and unchanged, not who made it. The first installation trusts the bundle because its
// passphrase, which travels separately, or the key server decrypts a value that names the signer.
// Later installations also compare the signers with the settingsKey that is already installed.
package bundle

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	// ManifestFile is the signed Manifest, in a bundle and in an installed directory.
	ManifestFile = config.ManifestFile
	// PayloadType is the DSSE payload type of a Manifest.
	PayloadType = "application/vnd.hutong.bundle+json"

	maxFiles         = 1000
	maxManifestBytes = 1 << 20
)

// A Manifest says for whom a bundle is and what it contains.
type Manifest struct {
	Version  int            `json:"formatVersion"` // 1
	Province trust.Province `json:"province"`
	Cluster  trust.Digest   `json:"cluster"`
	Name     string         `json:"name"` // node-1, or the name of a mirror
	Node     string         `json:"node"` // as in node.yaml
	Mirror   bool           `json:"mirror,omitzero"`
	National uint64         `json:"nationalList"` // number of the newest national list in the key directory
	Serial   uint64         `json:"serial"`       // rises with every bundle of a key directory
	// Source is the digest of all that the bundle was made from. A bundle with another digest than
	// the directory's is out of date.
	Source trust.Digest `json:"source"`
	// Origins are the digests of the encrypted files from which the secrets were converted.
	Origins []File `json:"origins,omitzero"`
	// Keys have all signed the manifest: the config key first, then the earlier config keys that
	// the key directory still has.
	Keys    []*sm2sig.PublicKey `json:"keys"`
	Binding string              `json:"binding"` // ties the config key to the secrets: see CheckBinding
	Digests []File              `json:"files"`   // of all files but ManifestFile, in ascending order of name
}

// A File is the name and SM3 digest of a file in a bundle.
type File struct {
	Name   string       `json:"name"`
	Digest trust.Digest `json:"digest"`
}

// SignedBy reports whether the key has signed the manifest.
func (m *Manifest) SignedBy(id trust.KeyID) bool {
	return slices.ContainsFunc(m.Keys, func(k *sm2sig.PublicKey) bool { return k.ID() == id })
}

// A Bundle is the content of the directory of one node or mirror.
type Bundle struct {
	Manifest
	Files map[string][]byte // by names that have no directory part; includes ManifestFile
}

// fileName matches the names that are valid on every system and as the key of a Kubernetes Secret.
var fileName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func damaged(format string, args ...any) error {
	return trust.Refuse(
		trust.Malformed,
		"the bundle is damaged or incomplete (%s); copy it again, or write it anew with `hutong province pack`",
		fmt.Sprintf(format, args...),
	)
}

// Open reads the bundle in a file.
func Open(path string) (*Bundle, error) { return keydir.ParseFile(path, Read) }

// Read parses a bundle. It refuses with Malformed anything but plain files with plain names that
// match a correctly signed manifest.
func Read(raw []byte) (*Bundle, error) {
	b := &Bundle{Files: map[string][]byte{}}
	for archive := tar.NewReader(bytes.NewReader(raw)); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, damaged("tar")
		}

		// Only the plain format, because a sparse file of the others expands without bound.
		_, repeated := b.Files[h.Name]
		if repeated ||
			h.Format != tar.FormatUSTAR ||
			h.Typeflag != tar.TypeReg ||
			!fileName.MatchString(h.Name) ||
			len(b.Files) == maxFiles {
			return nil, damaged("%.100q", h.Name)
		}

		if b.Files[h.Name], err = io.ReadAll(archive); err != nil {
			return nil, damaged("%s", h.Name)
		}
	}

	m, err := ReadManifest(b.Files[ManifestFile])
	if err != nil {
		return nil, err
	}

	for _, f := range m.Digests {
		if content, found := b.Files[f.Name]; !found || sm3.Sum(content) != f.Digest {
			return nil, damaged("%.100s", f.Name)
		}
	}

	if !slices.Equal(m.Digests, b.describe()) {
		return nil, damaged(ManifestFile)
	}

	b.Manifest = *m
	return b, nil
}

// ReadManifest parses the content of ManifestFile and verifies the signatures of all keys that it
// names.
func ReadManifest(raw []byte) (*Manifest, error) {
	m := new(Manifest)
	envelope, err := dsse.Parse(raw, maxManifestBytes)
	if err == nil {
		err = strictjson.UnmarshalVersion(ManifestFile, envelope.Payload, 1, m)
	}

	if trust.IsUnsupportedVersion(err) {
		return nil, err
	}

	if err != nil || len(m.Keys) == 0 || slices.Contains(m.Keys, nil) {
		return nil, damaged(ManifestFile)
	}

	if _, err := envelope.Verify(PayloadType, m.Keys, len(m.Keys)); err != nil {
		return nil, damaged(ManifestFile)
	}

	return m, nil
}

func (b *Bundle) describe() (files []File) {
	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		if name != ManifestFile {
			files = append(files, File{name, sm3.Sum(b.Files[name])})
		}
	}

	return files
}

// Sign completes the manifest for the present files, and stores it as ManifestFile. The config key
// comes first.
func (b *Bundle) Sign(keys ...*sm2sig.PrivateKey) (err error) {
	b.Version = 1
	b.Digests = b.describe()
	b.Keys = nil
	for _, key := range keys {
		b.Keys = append(b.Keys, key.Public())
	}

	b.Files[ManifestFile], err = keydir.SignRequest(PayloadType, b.Manifest, keys...)
	return err
}

// Tar returns the archive of a signed bundle.
func (b *Bundle) Tar() ([]byte, error) {
	var out bytes.Buffer
	archive := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		h := &tar.Header{
			Typeflag: tar.TypeReg,
			Name:     name,
			Mode:     0o600,
			Size:     int64(len(b.Files[name])),
			Format:   tar.FormatUSTAR,
		}
		if err := archive.WriteHeader(h); err != nil {
			return nil, err
		}

		if _, err := archive.Write(b.Files[name]); err != nil {
			return nil, err
		}
	}

	err := archive.Close()
	return out.Bytes(), err
}

// Unpack writes the files into dir for the owner alone, and replaces those that exist. Unlike an
// installation, it checks nothing and removes nothing.
func (b *Bundle) Unpack(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	for name, content := range b.Files {
		if err := keydir.Write(filepath.Join(dir, name), content); err != nil {
			return err
		}
	}

	return nil
}
