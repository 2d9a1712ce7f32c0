package province

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

var (
	// forAllNodes matches the files beside SettingsFile that go into the bundle of every node.
	forAllNodes = regexp.MustCompile(`^(store-.*|oidc.*|tlcp-(.*-)?ca\.pem)$`)
	// byState matches the files in a machine's folder that never go into its bundle by their name
	// alone.
	byState = regexp.MustCompile(`^(.*\.(yaml|json)|[a-z]+-[0-9]+\.pem|(https|cluster)(-key)?\.pem|` +
		`tlcp-(cluster|federation|api|mirror)(-sign-key|-encrypt-key)?\.pem)$`)
)

// sourcesOf returns the files in the key directory that a machine's bundle holds, by their names in
// the bundle. The list keys, the config keys and the keys of CAs are never among them.
func (p *Province) sourcesOf(m machine) (map[string]string, error) {
	sources := map[string]string{}
	own := func(names ...string) {
		for _, name := range names {
			sources[name] = m.file(name)
		}
	}

	for _, k := range p.Keys {
		if k.Mirror == m.owner() && p.needed(k) {
			sources[filepath.Base(k.File)] = k.File
		}
	}

	if m.https {
		own(config.HTTPSCertificateFile, config.HTTPSKeyFile)
	}

	for name := range p.pairsOf(m) {
		stem := strings.TrimSuffix(name, ".pem")
		own(name, stem+"-sign-key.pem", stem+"-encrypt-key.pem")
	}

	switch {
	case m.mirror != nil && p.uses(APIConnection):
		sources[config.UpstreamCAFile] = TLCPCAFile
		sources[config.TLCPCAFile] = TLCPCAFile
	case m.mirror != nil && !p.PlainHTTP:
		sources[config.UpstreamCAFile] = HTTPSCAFile
	case m.mirror == nil:
		sources[config.PeerKeyFile] = peerFile(m.index, p.Nodes[m.index].PeerKeys)
		if !p.uses(ClusterConnection) {
			own(config.ClusterCertificateFile, config.ClusterKeyFile)
			sources[config.ClusterCAFile] = clusterCA
		}

		if err := p.findSources(sources, "", forAllNodes.MatchString); err != nil {
			return nil, err
		}
	}

	return sources, p.findSources(sources, m.file(""), func(name string) bool { return !byState.MatchString(name) })
}

func (p *Province) findSources(sources map[string]string, folder string, wanted func(name string) bool) error {
	entries, err := os.ReadDir(p.path(folder))
	for _, e := range entries {
		if config.IsKnownFile(e.Name()) && wanted(e.Name()) {
			sources[e.Name()] = folder + e.Name()
		}
	}

	return err
}

// contents is the bundle of a machine while its secrets are still as in the key directory.
type contents struct {
	machine
	*bundle.Bundle
	sources map[string]string
	old     *bundle.Bundle // the one in the key directory; nil if it is missing or not signed by a config key
}

// collect reads what the bundle of m is made from. common has its signed documents. It decrypts
// nothing.
func (p *Province) collect(m machine, draft *draftSettings, common map[string][]byte) (c *contents, err error) {
	c = &contents{
		machine: m,
		Bundle: &bundle.Bundle{
			Files: maps.Clone(common),
			Manifest: bundle.Manifest{
				Province:     p.Code,
				Cluster:      p.ClusterID,
				Name:         m.name,
				Node:         m.id,
				Mirror:       m.mirror != nil,
				NationalList: p.National.Sequence,
			},
		},
	}
	if c.Files[config.NodeFile], err = p.configOf(m, draft); err != nil {
		return nil, err
	}

	if c.sources, err = p.sourcesOf(m); err != nil {
		return nil, err
	}

	for name, file := range c.sources {
		if c.Files[name], err = keydir.Read(p.path(file)); err != nil {
			return nil, keydir.WithRemedy(err, "")
		}
	}

	for i, s := range draft.shared.Stores {
		if name := s.FileName(i, ".token"); m.mirror == nil && c.Files[name] == nil {
			return nil, fmt.Errorf("%s names a licence store; put its token into %s", SettingsFile, p.path(name))
		}
	}

	source := fmt.Appendln(nil, c.NationalList, p.SignedConfiguration, len(p.configKeys()))
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		source = fmt.Appendln(source, name, sm3.Sum(c.Files[name]))
	}

	c.Source = sm3.Sum(source)
	old, err := bundle.Open(p.BundleFile(m.name))
	if err == nil &&
		old.Name == m.name &&
		slices.ContainsFunc(p.keysOf(ConfigKey, ""), func(k Key) bool { return old.IsSignedBy(k.ID) }) {
		c.old = old
	}

	return c, nil
}

// configKeys returns the files of the config key and of the earlier ones that the operator has not
// destroyed, newest first.
func (p *Province) configKeys() (files []string) {
	for _, k := range slices.Backward(p.keysOf(ConfigKey, "")) {
		if files == nil || keydir.Exists(p.path(k.File)) {
			files = append(files, p.path(k.File))
		}
	}

	return files
}

// newPassphrase reports whether the encrypted c has no secret in common with the old bundle, as
// after the key directory's passphrase changed.
func (c *contents) newPassphrase() bool {
	return c.old == nil ||
		!slices.ContainsFunc(c.Origins, func(f bundle.FileDigest) bool { return slices.Contains(c.old.Origins, f) })
}

// changed reports whether a running node needs c, whose secrets are encrypted and whose node.yaml
// is not signed yet. It does not need the province settings or later national lists, which are
// published.
func (c *contents) changed(signed bool) bool {
	if c.old == nil || signedfile.IsSigned(c.old.Files[config.NodeFile]) != signed {
		return true
	}

	old := maps.Clone(c.old.Files)
	delete(old, bundle.ManifestFile)
	old[config.NodeFile] = signedfile.Body(old[config.NodeFile])
	old[config.SettingsFile] = c.Files[config.SettingsFile]
	for name, content := range c.Files {
		if strings.HasPrefix(name, "national-") {
			old[name] = content
		}
	}

	return !maps.EqualFunc(old, c.Files, bytes.Equal)
}

// signConfig signs node.yaml, and with it the files of the CAs. It returns the pin that the node needs.
func (c *contents) signConfig(key *sm2sig.PrivateKey) (pin string, err error) {
	s := signedfile.Statement{Subject: (&config.Config{Node: c.id}).SignatureSubject(), Serial: c.Serial}
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		if strings.HasSuffix(name, "-ca.pem") {
			s.Files = append(s.Files, signedfile.File{Path: name, Digest: sm3.Sum(c.Files[name])})
		} else if name == config.HTTPSCertificateFile || config.StorageKey.Number(name)+config.AuditKey.Number(name) > 0 {
			s.Required = append(s.Required, name)
		}
	}

	c.Files[config.NodeFile], err = signedfile.Sign(c.Files[config.NodeFile], s, key)
	return signedfile.Pin{Key: key.Public().ID(), MinSerial: s.Serial, Subject: s.Subject}.String(), err
}
