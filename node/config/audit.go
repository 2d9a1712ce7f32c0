package config

import (
	"cmp"
	"path/filepath"

	"github.com/goccy/go-yaml/ast"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Audit configures the audit log, which keys.audit switches on; see docs/secure/audit.md.
type Audit struct {
	Readers      []string `yaml:"readers,omitempty"`      // SM2 public keys that can decrypt entries: SubjectPublicKeyInfo in base64
	Dir          string   `yaml:"dir,omitempty"`          // default: dataDir with -audit appended, so that it outlasts a restore
	Checkpoint   string   `yaml:"checkpoint,omitempty"`   // file with the latest seal; default: Dir with .checkpoint appended
	KeepDays     int      `yaml:"keepDays,omitempty"`     // default and minimum 180
	AnonymousMiB int      `yaml:"anonymousMiB,omitempty"` // a day, for the entries of anonymous clients; default 64
	MinFreeMiB   int      `yaml:"minFreeMiB,omitempty"`   // free space below which look-ups are only counted; default 512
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

func (c *Config) checkAudit(p *problems) {
	a := c.AuditSettings()
	switch n := len(a.Readers); {
	case c.Keys.Audit == "" && n > 0:
		p.add("keys.audit", "missing: name the key that signs the audit log")
	case c.Keys.Audit != "" && (n < 1 || n > 8 || len(a.ReaderKeys()) != n):
		p.add("audit.readers", "want 1 to 8 SM2 public keys in base64")
	}
	if inside, err := filepath.Rel(a.Dir, a.Checkpoint); err == nil && filepath.IsLocal(inside) {
		p.add("audit.checkpoint", "want a file outside audit.dir")
	}
	within(p, "audit.keepDays", a.KeepDays, 180, 3650, "180 to 3650")
	within(p, "audit.anonymousMiB", a.AnonymousMiB, 1, 1<<20, "1 to 1048576")
	within(p, "audit.minFreeMiB", a.MinFreeMiB, 1, 1<<20, "1 to 1048576")
}

// SetAudit replaces keys.audit and audit.readers in the file at path.
func SetAudit(path, key string, readers []string) error {
	return change(path, func(whole *ast.File) error {
		return cmp.Or(set(whole, "keys", "audit", key), set(whole, "audit", "readers", readers))
	})
}
