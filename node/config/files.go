package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// A fileBinding ties a field to the fixed name of its file.
type fileBinding struct {
	pathField      *string
	candidateNames []string // the first that exists is used
	isRequired     bool     // If no file exists, a required field gets the last name, so that opening the file fails.
}

func requiredFile(field *string, names ...string) fileBinding { return fileBinding{field, names, true} }
func optionalFile(field *string, names ...string) fileBinding {
	return fileBinding{field, names, false}
}

// fileBindings returns the files of the sections that are in use, without the numbered keys.
func (c *Config) fileBindings() []fileBinding {
	var bindings []fileBinding
	if m := c.Mirror; m != nil {
		bindings = append(
			bindings,
			optionalFile(&m.CAFile, UpstreamCAFile),
			optionalFile(&m.UpstreamTokenFile, UpstreamTokenFile),
			optionalFile(&m.TokenFile, MirrorTokenFile),
			optionalFile(&m.TLCPCertificateFile, MirrorTLCPFile),
		)
	} else {
		bindings = append(bindings, requiredFile(&c.Federation.IdentityFile, PeerKeyFile))
	}

	if t := c.Cluster.TLS; t != nil {
		bindings = append(
			bindings,
			requiredFile(&t.CertificateFile, ClusterCertificateFile),
			requiredFile(&t.KeyFile, ClusterKeyFile),
			requiredFile(&t.CAFile, ClusterCAFile),
		)
	}

	if t := c.API.TLS; t != nil {
		bindings = append(
			bindings,
			requiredFile(&t.CertificateFile, HTTPSCertificateFile),
			requiredFile(&t.KeyFile, HTTPSKeyFile),
		)
	}

	if o := c.API.OIDC; o != nil {
		bindings = append(
			bindings,
			optionalFile(&o.ClientSecretFile, OIDCSecretFile),
			optionalFile(&o.CAFile, OIDCCAFile),
		)
	}

	if c.CRLs.NeedsProxyPassword() {
		bindings = append(bindings, requiredFile(&c.CRLs.ProxyPasswordFile, CRLProxySecretFile))
	}

	addTLCPPair := func(t *TLCP, isRequired bool, caBinding fileBinding, connections ...ConnectionKind) {
		certificate := fileBinding{&t.Certificate, nil, isRequired}
		signKey := fileBinding{&t.SignKey, nil, isRequired}
		encryptKey := fileBinding{&t.EncryptKey, nil, isRequired}
		for _, connection := range connections {
			paths := tlcpcert.PathsFor(connection.CertificateFile(), "")
			certificate.candidateNames = append(certificate.candidateNames, paths.Certificate)
			signKey.candidateNames = append(signKey.candidateNames, paths.SignKey)
			encryptKey.candidateNames = append(encryptKey.candidateNames, paths.EncryptKey)
		}

		bindings = append(bindings, certificate, signKey, encryptKey, caBinding)
	}

	if t := c.Cluster.TLCP; t != nil {
		addTLCPPair(t, true, requiredFile(&t.CA, ClusterConnection.CAFile(), TLCPCAFile), ClusterConnection)
	}

	if t := c.Federation.TLCP; t != nil {
		addTLCPPair(t, true, optionalFile(&t.CA, FederationConnection.CAFile()), FederationConnection)
	}

	if t := c.API.TLCP; t != nil {
		addTLCPPair(
			t,
			true,
			fileBinding{&t.CA, []string{APIConnection.CAFile(), TLCPCAFile}, c.API.RequireClientCertificate},
			APIConnection,
		)
	}

	if console := c.API.Console; console != nil && console.TLCP != nil {
		addTLCPPair(
			console.TLCP,
			true,
			fileBinding{
				&console.TLCP.CA,
				[]string{ConsoleConnection.CAFile(), TLCPCAFile},
				console.RequireClientCertificate,
			},
			ConsoleConnection,
			APIConnection,
		)
	}

	for i := range c.Stores {
		s := &c.Stores[i]
		bindings = append(
			bindings,
			requiredFile(&s.TokenFile, s.FileName(i, ".token")),
			optionalFile(&s.KeyFile, s.FileName(i, "-key.pem")),
		)
		if t := s.TLCP; t != nil {
			addTLCPPair(
				t,
				false,
				requiredFile(&t.CA, s.FileName(i, "-ca.pem"), TLCPCAFile),
				StoresConnection,
				APIConnection,
			)
		} else {
			bindings = append(bindings, optionalFile(&s.CAFile, s.FileName(i, "-ca.pem")))
		}
	}

	return bindings
}

// fillFilePaths sets the empty fields that name a file.
func (c *Config) fillFilePaths() {
	for _, binding := range c.fileBindings() {
		if i := slices.IndexFunc(binding.candidateNames, c.HasFile); i >= 0 {
			setDefault(binding.pathField, c.Path(binding.candidateNames[i]))
		} else if binding.isRequired {
			setDefault(binding.pathField, c.Path(binding.candidateNames[len(binding.candidateNames)-1]))
		}
	}
}

// discoverFiles enables the features whose files exist in the directory, and sets the paths of the
// numbered keys.
func (c *Config) discoverFiles() error {
	needsTLS := func() bool {
		return c.HasFile(ClusterCertificateFile) || c.HasFile(ClusterKeyFile) || !c.IsLoopbackCluster()
	}
	if c.Mirror == nil && c.Cluster.TLCP == nil && needsTLS() {
		c.Cluster.TLS = new(TLS)
	}

	if c.API.TLCP == nil && (c.HasFile(HTTPSCertificateFile) || c.HasFile(HTTPSKeyFile)) {
		c.API.TLS = new(HTTPS)
	}

	pathsByKind := map[KeyKind][]string{}
	for kind := range c.Keys.numberedKeyPaths() {
		paths, err := kind.ListFiles(c.Dir)
		if err != nil {
			return fmt.Errorf("listing the keys: %w", err)
		}

		isRequired := c.Mirror == nil && (kind == HeadKey || kind == ClusterSecretKey)
		if len(paths) == 0 && isRequired {
			paths = []string{c.Path(kind.FileName(1))} // required, so opening the missing file must fail
		}

		pathsByKind[kind] = paths
	}

	keys := &c.Keys
	keys.HeadFiles = pathsByKind[HeadKey]
	keys.SubjectFiles = pathsByKind[SubjectKey]
	keys.EncryptionFiles = pathsByKind[EncryptionKey]
	keys.StorageFiles = pathsByKind[StorageKey]
	slices.Reverse(keys.StorageFiles)
	keys.EarlierSecretFiles, keys.SecretFile = splitNewest(pathsByKind[ClusterSecretKey])
	_, keys.AuditFile = splitNewest(pathsByKind[AuditKey])
	_, keys.OperatorFile = splitNewest(pathsByKind[OperatorKey])
	return nil
}

func splitNewest(paths []string) (earlier []string, newest string) {
	if len(paths) == 0 {
		return nil, ""
	}

	return append(earlier, paths[:len(paths)-1]...), paths[len(paths)-1]
}

// discoverKeyProtection selects the machine's passphrase file and key server, unless the
// configuration or the environment already specifies either.
func (k *Keys) discoverKeyProtection(passphraseFile, socket string) {
	fromEnvironment := cmp.Or(os.Getenv(keyfile.PassphraseEnvVar), os.Getenv(keyfile.KeyServerEnvVar))
	if cmp.Or(k.PassphraseFile, k.Server, fromEnvironment) != "" {
		return
	}

	if _, err := os.Stat(passphraseFile); err == nil {
		k.PassphraseFile = passphraseFile
	}

	if _, err := os.Stat(socket); err == nil {
		k.Server = socket
	}
}

// numberedKeyPaths returns the paths of the numbered keys, oldest first.
func (k *Keys) numberedKeyPaths() map[KeyKind][]string {
	pathsByKind := map[KeyKind][]string{
		HeadKey:          k.HeadFiles,
		SubjectKey:       k.SubjectFiles,
		EncryptionKey:    k.EncryptionFiles,
		StorageKey:       slices.Clone(k.StorageFiles),
		ClusterSecretKey: append(slices.Clone(k.EarlierSecretFiles), k.SecretFile),
		AuditKey:         {k.AuditFile},
		OperatorKey:      {k.OperatorFile},
	}
	slices.Reverse(pathsByKind[StorageKey])
	for kind, paths := range pathsByKind {
		pathsByKind[kind] = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return path == "" })
	}

	return pathsByKind
}

// PathsByFileName returns the paths in the configuration's fields, keyed by the names under which
// Load would find the files. A numbered key keeps its number unless that is out of order.
func (c *Config) PathsByFileName() map[string]string {
	pathsByName := map[string]string{}
	for _, binding := range c.fileBindings() {
		if name := filepath.Base(*binding.pathField); slices.Contains(binding.candidateNames, name) {
			pathsByName[name] = *binding.pathField
		} else if *binding.pathField != "" {
			pathsByName[binding.candidateNames[0]] = *binding.pathField
		}
	}

	if m := c.Mirror; m != nil && m.TLCPCertificateFile != "" {
		names := tlcpcert.PathsFor(MirrorTLCPFile, "")
		paths := tlcpcert.PathsFor(m.TLCPCertificateFile, "")
		pathsByName[names.SignKey] = paths.SignKey
		pathsByName[names.EncryptKey] = paths.EncryptKey
	}

	for kind, paths := range c.Keys.numberedKeyPaths() {
		n := 0
		for _, path := range paths {
			n = max(n+1, kind.Number(path))
			pathsByName[kind.FileName(n)] = path
		}
	}

	return pathsByName
}

// FilePathFields returns pointers to the non-empty fields that name a file.
func (c *Config) FilePathFields() []*string {
	k := &c.Keys
	fields := []*string{&k.OperatorFile, &k.PassphraseFile, &k.AuditFile, &k.SecretFile}
	for _, binding := range c.fileBindings() {
		fields = append(fields, binding.pathField)
	}

	keyLists := [][]string{k.HeadFiles, k.EarlierSecretFiles, k.EncryptionFiles, k.StorageFiles, k.SubjectFiles}
	for _, keys := range keyLists {
		for i := range keys {
			fields = append(fields, &keys[i])
		}
	}

	return slices.DeleteFunc(fields, func(p *string) bool { return *p == "" })
}

// CAFiles returns the files that contain trusted CAs, without duplicates.
func (c *Config) CAFiles() (files []string) {
	for _, binding := range c.fileBindings() {
		if *binding.pathField != "" && strings.HasSuffix(binding.candidateNames[0], "-ca.pem") &&
			!slices.Contains(files, *binding.pathField) {
			files = append(files, *binding.pathField)
		}
	}

	return files
}
