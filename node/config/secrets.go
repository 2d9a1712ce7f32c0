package config

import (
	"path/filepath"
	"slices"
)

// ExternalSecretFiles returns the files that hold secrets in the formats of other software. Unlike
// keys, they may be unencrypted.
func (c *Config) ExternalSecretFiles() []string {
	files := []string{c.CRLs.ProxyPasswordFile}
	if t := c.API.TLS; t != nil {
		files = append(files, t.KeyFile)
	}

	if m := c.Mirror; m != nil {
		files = append(files, m.UpstreamTokenFile, m.TokenFile)
	}

	for _, s := range c.Stores {
		files = append(files, s.TokenFile)
	}

	if o := c.API.OIDC; o != nil {
		files = append(files, o.ClientSecretFile)
	}

	return slices.DeleteFunc(files, func(file string) bool { return file == "" })
}

// IsPassphraseNearKeys reports whether keys.passphraseFile is in, above or below the directory of a
// head key or the peer key.
func (c *Config) IsPassphraseNearKeys() bool {
	containsDir := func(a, b string) bool {
		rel, err := filepath.Rel(realDir(a), realDir(b))
		return err == nil && filepath.IsLocal(rel)
	}

	file := c.Keys.PassphraseFile
	return file != "" &&
		slices.ContainsFunc(append([]string{c.Federation.IdentityFile}, c.Keys.HeadFiles...), func(key string) bool {
			return containsDir(file, key) || containsDir(key, file)
		})
}

// realDir resolves the directory of a file as far as it can.
func realDir(file string) string {
	for _, resolve := range []func(string) (string, error){filepath.Abs, filepath.EvalSymlinks} {
		if resolved, err := resolve(file); err == nil {
			file = resolved
		}
	}

	return filepath.Dir(file)
}
