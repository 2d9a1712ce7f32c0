package config

import (
	"path/filepath"
	"slices"
)

// ForeignSecrets returns the files with secrets in formats of other software. Unlike keys they may
// be in clear.
func (c *Config) ForeignSecrets() []string {
	var all []string
	if t := c.API.TLS; t != nil {
		all = append(all, t.Key)
	}

	if m := c.Mirror; m != nil {
		all = append(all, m.UpstreamTokenFile, m.TokenFile)
	}

	for _, s := range c.Stores {
		all = append(all, s.TokenFile)
	}

	if o := c.API.OIDC; o != nil {
		all = append(all, o.ClientSecretFile)
	}

	return slices.DeleteFunc(all, func(file string) bool { return file == "" })
}

// PassphraseBesideKeys reports whether keys.passphraseFile is in, above or below the directory of a
// head key or the peer key.
func (c *Config) PassphraseBesideKeys() bool {
	within := func(a, b string) bool {
		rel, err := filepath.Rel(realDir(a), realDir(b))
		return err == nil && filepath.IsLocal(rel)
	}

	file := c.Keys.PassphraseFile
	return file != "" &&
		slices.ContainsFunc(append([]string{c.Federation.Identity}, c.Keys.Head...), func(key string) bool {
			return within(file, key) || within(key, file)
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
