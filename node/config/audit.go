package config

import (
	"cmp"
	"path/filepath"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Audit configures the audit log, which an audit key switches on; see docs/operate/assessment.md.
type Audit struct {
	// SM2 public keys that can decrypt entries: SubjectPublicKeyInfo in base64
	Readers []string `yaml:"readers,omitempty" scope:"shared"`
	// default: dataDir with -audit appended, so that it outlasts a restore
	Dir string `yaml:"dir,omitempty"`
	// file with the latest segment signature; default: Dir with .checkpoint appended
	Checkpoint string `yaml:"checkpoint,omitempty"`
	// default and minimum 180
	KeepDays int `yaml:"keepDays,omitempty" scope:"shared"`
	// a day, for the entries of anonymous clients; default 64
	AnonymousMiB int `yaml:"-"`
	// free space below which look-ups are only counted; default 512
	MinFreeMiB int `yaml:"-"`
}

// ReaderKeys returns Readers in parsed form.
func (a *Audit) ReaderKeys() (keys []*sm2sig.PublicKey) {
	for _, text := range a.Readers {
		if key := new(sm2sig.PublicKey); key.UnmarshalText([]byte(text)) == nil {
			keys = append(keys, key)
		}
	}

	return keys
}

// AuditSettings returns Audit with its defaults.
func (c *Config) AuditSettings() Audit {
	a := c.Audit
	a.Dir = filepath.Clean(cmp.Or(a.Dir, filepath.Clean(c.DataDir)+"-audit"))
	setDefault(&a.Checkpoint, a.Dir+".checkpoint")
	setDefault(&a.KeepDays, 180)
	setDefault(&a.AnonymousMiB, 64)
	setDefault(&a.MinFreeMiB, 512)
	return a
}

func (c *Config) checkAuditReaders(p *problems) {
	a := c.AuditSettings()
	if n := len(a.Readers); n > 8 || len(a.ReaderKeys()) != n {
		p.add("audit.readers", "want 1 to 8 SM2 public keys in base64")
	}

	within(p, "audit.keepDays", a.KeepDays, 180, 3650, "180 to 3650")
}

// CheckAudit returns an error unless the audit log has both its key and its readers, or neither.
// Call it after Apply.
func (c *Config) CheckAudit() error {
	p := new(problems)
	switch n := len(c.Audit.Readers); {
	case c.Keys.Audit == "" && n > 0:
		p.add("audit.readers", "%s has no audit key; write a new bundle with `hutong province pack`, and install it",
			c.Dir)
	case c.Keys.Audit != "" && n == 0:
		p.add("audit.readers", "want 1 to 8 SM2 public keys in base64")
	}

	return p.err()
}
