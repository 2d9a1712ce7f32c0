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

// A slot ties a field to the fixed name of its file.
type slot struct {
	field    *string
	names    []string // the first that exists is used
	required bool     // if none exists the field gets the last name, so that opening the file fails
}

func required(field *string, names ...string) slot { return slot{field, names, true} }
func optional(field *string, names ...string) slot { return slot{field, names, false} }

// slots returns the files of the sections that are in use, without the numbered keys.
func (c *Config) slots() []slot {
	var all []slot
	if m := c.Mirror; m != nil {
		all = append(
			all,
			optional(&m.CA, UpstreamCA),
			optional(&m.UpstreamTokenFile, UpstreamToken),
			optional(&m.TokenFile, MirrorToken),
			optional(&m.TLCPCertificate, MirrorPair),
		)
	} else {
		all = append(all, required(&c.Federation.Identity, PeerKey))
	}

	if t := c.Cluster.TLS; t != nil {
		all = append(
			all,
			required(&t.Certificate, ClusterCertificate),
			required(&t.Key, ClusterKey),
			required(&t.CA, ClusterCA),
		)
	}

	if t := c.API.TLS; t != nil {
		all = append(all, required(&t.Certificate, HTTPSCertificate), required(&t.Key, HTTPSKey))
	}

	if o := c.API.OIDC; o != nil {
		all = append(all, optional(&o.ClientSecretFile, OIDCSecret), optional(&o.CA, OIDCCA))
	}

	pair := func(t *TLCP, needed bool, ca slot, connections ...Connection) {
		certificate := slot{&t.Certificate, nil, needed}
		sign := slot{&t.SignKey, nil, needed}
		encrypt := slot{&t.EncryptKey, nil, needed}
		for _, connection := range connections {
			p := tlcpcert.Beside(connection.Pair(), "")
			certificate.names = append(certificate.names, p.Certificate)
			sign.names = append(sign.names, p.SignKey)
			encrypt.names = append(encrypt.names, p.EncryptKey)
		}

		all = append(all, certificate, sign, encrypt, ca)
	}

	if t := c.Cluster.TLCP; t != nil {
		pair(t, true, required(&t.CA, ClusterConnection.CA(), TLCPCA), ClusterConnection)
	}

	if t := c.Federation.TLCP; t != nil {
		pair(t, true, optional(&t.CA, FederationConnection.CA()), FederationConnection)
	}

	if t := c.API.TLCP; t != nil {
		pair(t, true, slot{&t.CA, []string{APIConnection.CA(), TLCPCA}, c.API.RequireClientCertificate}, APIConnection)
	}

	if k := c.API.Console; k != nil && k.TLCP != nil {
		pair(
			k.TLCP,
			true,
			slot{&k.TLCP.CA, []string{ConsoleConnection.CA(), TLCPCA}, k.RequireClientCertificate},
			ConsoleConnection,
			APIConnection,
		)
	}

	for i := range c.Stores {
		s := &c.Stores[i]
		all = append(all, required(&s.TokenFile, s.File(i, ".token")), optional(&s.Key, s.File(i, "-key.pem")))
		if t := s.TLCP; t != nil {
			pair(t, false, required(&t.CA, s.File(i, "-ca.pem"), TLCPCA), StoresConnection, APIConnection)
		} else {
			all = append(all, optional(&s.CA, s.File(i, "-ca.pem")))
		}
	}

	return all
}

// fillSlots sets the empty fields that name a file.
func (c *Config) fillSlots() {
	for _, s := range c.slots() {
		if i := slices.IndexFunc(s.names, c.Has); i >= 0 {
			setDefault(s.field, c.Path(s.names[i]))
		} else if s.required {
			setDefault(s.field, c.Path(s.names[len(s.names)-1]))
		}
	}
}

// findFiles switches on what the files of the directory provide, and sets the numbered keys.
func (c *Config) findFiles() error {
	if c.Mirror == nil && c.Cluster.TLCP == nil && (c.Has(ClusterCertificate) || c.Has(ClusterKey) || !c.OnLoopback()) {
		c.Cluster.TLS = new(TLS)
	}

	if c.API.TLCP == nil && (c.Has(HTTPSCertificate) || c.Has(HTTPSKey)) {
		c.API.TLS = new(HTTPS)
	}

	found := map[KeyKind][]string{}
	for kind := range c.Keys.numbered() {
		paths, err := kind.Find(c.Dir)
		if err != nil {
			return fmt.Errorf("listing the keys: %w", err)
		}

		if len(paths) == 0 && c.Mirror == nil && (kind == HeadKey || kind == SecretKey) {
			paths = []string{c.Path(kind.File(1))} // required, like a slot
		}

		found[kind] = paths
	}

	k := &c.Keys
	k.Head = found[HeadKey]
	k.Subject = found[SubjectKey]
	k.Encryption = found[EncryptionKey]
	k.Storage = found[StorageKey]
	slices.Reverse(k.Storage)
	k.EarlierSecrets, k.Secret = splitNewest(found[SecretKey])
	_, k.Audit = splitNewest(found[AuditKey])
	_, k.Operator = splitNewest(found[OperatorKey])
	return nil
}

func splitNewest(paths []string) (earlier []string, newest string) {
	if len(paths) == 0 {
		return nil, ""
	}

	return append(earlier, paths[:len(paths)-1]...), paths[len(paths)-1]
}

// findProtector uses the passphrase file and the key server of the machine, unless the
// configuration or the environment names either.
func (k *Keys) findProtector(passphraseFile, socket string) {
	fromEnvironment := cmp.Or(os.Getenv(keyfile.PassphraseVariable), os.Getenv(keyfile.KeyServerVariable))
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

// numbered returns the paths of the numbered keys, oldest first.
func (k *Keys) numbered() map[KeyKind][]string {
	all := map[KeyKind][]string{
		HeadKey:       k.Head,
		SubjectKey:    k.Subject,
		EncryptionKey: k.Encryption,
		StorageKey:    slices.Clone(k.Storage),
		SecretKey:     append(slices.Clone(k.EarlierSecrets), k.Secret),
		AuditKey:      {k.Audit},
		OperatorKey:   {k.Operator},
	}
	slices.Reverse(all[StorageKey])
	for kind, paths := range all {
		all[kind] = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return path == "" })
	}

	return all
}

// Named returns the paths in the configuration's fields, by the names under which Load would find
// the files. A numbered key keeps its number unless that is out of order.
func (c *Config) Named() map[string]string {
	all := map[string]string{}
	for _, s := range c.slots() {
		if name := filepath.Base(*s.field); slices.Contains(s.names, name) {
			all[name] = *s.field
		} else if *s.field != "" {
			all[s.names[0]] = *s.field
		}
	}

	if m := c.Mirror; m != nil && m.TLCPCertificate != "" {
		names := tlcpcert.Beside(MirrorPair, "")
		paths := tlcpcert.Beside(m.TLCPCertificate, "")
		all[names.SignKey] = paths.SignKey
		all[names.EncryptKey] = paths.EncryptKey
	}

	for kind, paths := range c.Keys.numbered() {
		n := 0
		for _, path := range paths {
			n = max(n+1, kind.Number(path))
			all[kind.File(n)] = path
		}
	}

	return all
}

// Files returns the fields that name a file. It omits empty ones.
func (c *Config) Files() []*string {
	k := &c.Keys
	all := []*string{&k.Operator, &k.PassphraseFile, &k.Audit, &k.Secret}
	for _, s := range c.slots() {
		all = append(all, s.field)
	}

	for _, keys := range [][]string{k.Head, k.EarlierSecrets, k.Encryption, k.Storage, k.Subject} {
		for i := range keys {
			all = append(all, &keys[i])
		}
	}

	return slices.DeleteFunc(all, func(p *string) bool { return *p == "" })
}

// CAFiles returns the files with trusted CAs, each once.
func (c *Config) CAFiles() (files []string) {
	for _, s := range c.slots() {
		if *s.field != "" && strings.HasSuffix(s.names[0], "-ca.pem") && !slices.Contains(files, *s.field) {
			files = append(files, *s.field)
		}
	}

	return files
}
