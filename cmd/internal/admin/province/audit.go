package province

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The auditor's files in the key directory. No node receives them.
const (
	AuditKeysFile = "audit-keys.pem"   // the public audit keys, oldest first
	AuditorKey    = "keys/auditor.pem" // decrypts the entries
)

// AddedAuditKey is the result of AddAuditKey.
type AddedAuditKey struct {
	File    string   `json:"file"`
	Trusted string   `json:"trusted"`
	Auditor string   `json:"auditor,omitzero"` // if this call created it
	Configs []string `json:"configurations,omitempty"`
}

// AddAuditKey generates the first or next key that signs the audit logs, and names it in the configurations of present and future nodes.
// readers replaces the keys that can decrypt new entries. If there never were any, AddAuditKey generates AuditorKey.
func (p *Province) AddAuditKey(guard keyfile.Guard, readers ...*sm2sig.PublicKey) (*AddedAuditKey, error) {
	added := &AddedAuditKey{Trusted: filepath.Join(p.dir, AuditKeysFile), Configs: p.Cluster.ConfigFiles()}
	trusted, err := auditlog.ReadKeys(added.Trusted)
	if err != nil && !(errors.Is(err, fs.ErrNotExist) && p.AuditFile == "") {
		return nil, err
	}
	if len(readers)+len(p.AuditReaders) == 0 {
		added.Auditor = filepath.Join(p.dir, AuditorKey)
		key, err := keyfile.LoadSM2(added.Auditor, guard) // of an interrupted call
		if !keydir.Exists(added.Auditor) {
			key, err = keydir.NewKey(added.Auditor, keyholder.RoleAuditReader, guard)
		}
		if err != nil {
			return nil, err
		}
		readers = append(readers, key.Public())
	}
	if len(readers) > 0 {
		p.AuditReaders = nil
	}
	for _, key := range readers {
		p.AuditReaders = append(p.AuditReaders, base64.StdEncoding.EncodeToString(key.Bytes()))
	}
	p.AuditFile = keydir.UnusedName(p.dir, "keys/audit-%d.pem", len(trusted)+1)
	added.File = filepath.Join(p.dir, p.AuditFile)
	key, err := keydir.NewKey(added.File, keyholder.RoleAudit, guard)
	if err != nil {
		return nil, err
	}
	if err := writeAuditKeys(added.Trusted, append(trusted, key.Public())); err != nil {
		return nil, err
	}
	for _, path := range added.Configs {
		if err := config.SetAudit(path, p.AuditFile, p.AuditReaders); err != nil {
			return nil, err
		}
	}
	return added, p.State.save(p.dir)
}

func writeAuditKeys(path string, keys []*sm2sig.PublicKey) error {
	var text []byte
	for _, key := range keys {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key.Bytes()})...)
	}
	return atomicfile.Replace(path, text, func(path string) error {
		_, err := auditlog.ReadKeys(path)
		return err
	})
}
