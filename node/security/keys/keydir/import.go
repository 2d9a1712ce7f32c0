package keydir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// MirrorPassphraseFile is the name of the file that holds the passphrase of the other files in its
// directory. Those files belong to a mirror, which does not use the province's key server.
const MirrorPassphraseFile = "passphrase.pem"

// rolePatterns maps the names that the commands give to key files to their roles. The first match
// wins.
var rolePatterns = []struct {
	pattern string
	sibling string // a file that must be in the same directory
	role    keyclient.Role
}{
	{"*-sign-key.pem", "", keyclient.RoleTLCPSign},
	{"*-encrypt-key.pem", "", keyclient.RoleTLCPEncrypt},
	{"national-*.pem", "", keyclient.RoleNational},
	{"key.pem", "signer.json", keyclient.RoleNational},
	{"key.pem", "node.token", keyclient.RoleSecret},
	{"root.pem", "", keyclient.RoleRoot},
	{"list-*.pem", "", keyclient.RoleList},
	{"cluster-ca.pem", "", keyclient.RoleOfflineSecret},
	{"https-ca.pem", "", keyclient.RoleOfflineSecret},
	{MirrorPassphraseFile, "", keyclient.RoleOfflineSecret},
	{"ca.pem", "", keyclient.RoleCA},
	{"*-ca.pem", "", keyclient.RoleCA},
	{"head*.pem", "", keyclient.RoleHead},
	{"operator*.pem", "", keyclient.RoleOperator},
	{"encryption*.pem", "", keyclient.RoleEncryption},
	{"storage*.pem", "", keyclient.RoleStorage},
	{"secret*.pem", "", keyclient.RoleClusterSecret},
	{"audit-*.pem", "", keyclient.RoleAudit},
	{"auditor.pem", "", keyclient.RoleAuditReader},
	{"config*.pem", "", keyclient.RoleConfig},
	{"credential.pem", "", keyclient.RoleCredential},
	{"status*.pem", "credential.pem", keyclient.RoleStatus},
	{"subject*.pem", "", keyclient.RoleSecret},
	{"peer*.pem", "", keyclient.RoleSecret},
	{"cluster-key.pem", "", keyclient.RoleSecret},
	{"https-key.pem", "", keyclient.RoleSecret},
	{"*token*", "", keyclient.RoleSecret},
}

func inferRole(path string) keyclient.Role {
	dir, name := filepath.Split(path)
	for _, r := range rolePatterns {
		match, _ := filepath.Match(r.pattern, name)
		if match && (r.sibling == "" || Exists(filepath.Join(dir, r.sibling))) {
			return r.role
		}
	}

	if filepath.Base(dir) == "subject-keys" { // in a node's data directory
		return keyclient.RoleSecret
	}

	return ""
}

// An ImportItem is a file to be imported into a key server.
type ImportItem struct {
	File      string         `json:"file"`
	Role      keyclient.Role `json:"role"`
	Encrypted bool           `json:"-"` // with a passphrase
}

// PlanImport lists the files that are not in the key server yet: path itself, or the .pem and token
// files below it that a passphrase protects. Each role is inferred from the file name. For a single
// file, role overrides the inferred role; it is required if the file is unencrypted.
func PlanImport(path string, role keyclient.Role) (items []ImportItem, err error) {
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return nil, err
	}

	err = filepath.WalkDir(path, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && role != "":
			return errors.New("--role can only be used with a single file, not with a directory")
		case entry.IsDir(), file != path && filepath.Ext(file) != ".pem" && !strings.HasSuffix(file, "token"):
			return nil
		case entry.Name() != MirrorPassphraseFile && Exists(filepath.Join(filepath.Dir(file), MirrorPassphraseFile)):
			return nil
		}

		data, err := ReadFile(file)
		if err != nil {
			return err
		}

		protection := keyfile.ProtectionOf(data)
		item := ImportItem{file, cmp.Or(role, inferRole(file)), protection == keyfile.ByPassphrase}
		switch {
		case protection == keyfile.ByKeyServer, protection == keyfile.Unencrypted && file != path:
			return nil
		case protection == keyfile.Unencrypted && role != keyclient.RoleSecret:
			return fmt.Errorf("%s is not an encrypted key; if it is a token or a similar secret, pass --role secret",
				file)
		case item.Role == "":
			return fmt.Errorf("cannot infer the role of %s from its name; first import that file individually, with --role",
				file)
		}

		item.File, err = filepath.EvalSymlinks(file) // replacing a link would leave the key behind
		items = append(items, item)
		return err
	})

	return items, err
}

// Import replaces the files with versions that protector.KeyServer protects. It changes nothing
// until the key server has accepted all of them. After an interruption, each file is in one form or
// the other and Import can be repeated.
func Import(items []ImportItem, protector keyfile.Protector) (err error) {
	wrappedFiles := make([][]byte, len(items))
	for i, item := range items {
		if wrappedFiles[i], err = keyfile.Convert(item.File, item.Role, protector, protector); err != nil {
			return err
		}

		if err := protector.KeyServer.CheckKey(wrappedFiles[i]); err != nil {
			return fmt.Errorf("opening key file %s: %w", item.File, err)
		}
	}

	for i, item := range items {
		if err := WriteFile(item.File, wrappedFiles[i]); err != nil {
			return err
		}
	}

	return nil
}
