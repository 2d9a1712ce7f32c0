package config

import (
	"cmp"
	"path/filepath"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Audit configures the audit log, which is enabled if there is an audit key; see
// docs/operate/assessment.md.
type Audit struct {
	// Readers lists the SM2 public keys of those who can decrypt entries, each as a base64
	// SubjectPublicKeyInfo.
	Readers []string `yaml:"readers,omitempty" scope:"shared"`
	// Dir defaults to dataDir with -audit appended, so that the log survives a restore.
	Dir string `yaml:"dir,omitempty"`
	// Checkpoint is the file that holds the latest segment signature. It defaults to Dir with
	// .checkpoint appended.
	Checkpoint string `yaml:"checkpoint,omitempty"`
	// KeepDays is the retention period. Both the default and the minimum are 180.
	KeepDays int `yaml:"keepDays,omitempty" scope:"shared"`
	// AnonymousMiB is the daily quota for the entries of anonymous clients. The default is 64.
	AnonymousMiB int `yaml:"-"`
	// MinFreeMiB is the free space below which lookups are only counted. The default is 512.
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

// AuditSettings returns Audit with its defaults filled in.
func (c *Config) AuditSettings() Audit {
	a := c.Audit
	a.Dir = filepath.Clean(cmp.Or(a.Dir, filepath.Clean(c.DataDir)+"-audit"))
	setDefault(&a.Checkpoint, a.Dir+".checkpoint")
	setDefault(&a.KeepDays, 180)
	setDefault(&a.AnonymousMiB, 64)
	setDefault(&a.MinFreeMiB, 512)
	return a
}

func (c *Config) checkAuditReaders(errs *validationErrors) {
	a := c.AuditSettings()
	if n := len(a.Readers); n > 8 || len(a.ReaderKeys()) != n {
		errs.add("audit.readers", "must list 1 to 8 SM2 public keys in base64")
	}

	checkBounds(errs, "audit.keepDays", a.KeepDays, 180, 3650, "180 to 3650")
}

// CheckAuditSettings returns an error unless the audit log has both its key and its readers, or
// neither. Call it after ApplySharedSettings.
func (c *Config) CheckAuditSettings() error {
	errs := new(validationErrors)
	switch n := len(c.Audit.Readers); {
	case c.Keys.AuditFile == "" && n > 0:
		errs.add("audit.readers", "%s has no audit key; write a new bundle with `hutong province pack`, and install it",
			c.Dir)
	case c.Keys.AuditFile != "" && n == 0:
		errs.add("audit.readers", "must list 1 to 8 SM2 public keys in base64")
	}

	return errs.err()
}
