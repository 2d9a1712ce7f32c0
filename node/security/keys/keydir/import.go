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

// OwnPassphrase is the file with the passphrase of the other files in its folder. They belong to a
// mirror, which has no part in the province's key server.
const OwnPassphrase = "passphrase.pem"

// roles lists the names that the commands give to key files. The first match wins.
var roles = []struct {
	pattern string
	beside  string // a file that must be in the same directory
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
	{OwnPassphrase, "", keyclient.RoleOfflineSecret},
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

func roleOf(path string) keyclient.Role {
	dir, name := filepath.Split(path)
	for _, r := range roles {
		match, _ := filepath.Match(r.pattern, name)
		if match && (r.beside == "" || Exists(filepath.Join(dir, r.beside))) {
			return r.role
		}
	}

	if filepath.Base(dir) == "subject-keys" { // in a node's data directory
		return keyclient.RoleSecret
	}

	return ""
}

// A Move is a file that goes into a key server.
type Move struct {
	File      string         `json:"file"`
	Role      keyclient.Role `json:"role"`
	Encrypted bool           `json:"-"` // with a passphrase
}

// PlanImport lists the files that are not in the key server yet: path itself, or the .pem and token
// files below it that a passphrase protects. Roles follow from the names. role overrides that for a
// single file, and is required for one in clear.
func PlanImport(path string, role keyclient.Role) (moves []Move, err error) {
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return nil, err
	}

	err = filepath.WalkDir(path, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && role != "":
			return errors.New("--role applies to one file, not to a directory")
		case entry.IsDir(), file != path && filepath.Ext(file) != ".pem" && !strings.HasSuffix(file, "token"):
			return nil
		case entry.Name() != OwnPassphrase && Exists(filepath.Join(filepath.Dir(file), OwnPassphrase)):
			return nil
		}

		data, err := Read(file)
		if err != nil {
			return err
		}

		p := keyfile.ProtectionOf(data)
		m := Move{file, cmp.Or(role, roleOf(file)), p == keyfile.ByPassphrase}
		switch {
		case p == keyfile.ByKeyServer, p == keyfile.InClear && file != path:
			return nil
		case p == keyfile.InClear && role != keyclient.RoleSecret:
			return fmt.Errorf("%s is not an encrypted key; if it is a token or a similar secret, pass --role secret",
				file)
		case m.Role == "":
			return fmt.Errorf("the name of %s does not tell its role; import it first, with --role", file)
		}

		m.File, err = filepath.EvalSymlinks(file) // replacing a link would leave the key behind
		moves = append(moves, m)
		return err
	})

	return moves, err
}

// Import replaces the files by ones that protector.KeyServer protects. It changes nothing until the
// key server has accepted all of them. After an interruption, each file is in one form or the other
// and Import can be repeated.
func Import(moves []Move, protector keyfile.Protector) (err error) {
	wrapped := make([][]byte, len(moves))
	for i, m := range moves {
		if wrapped[i], err = keyfile.Convert(m.File, m.Role, protector, protector); err != nil {
			return err
		}

		if err := protector.KeyServer.Check(wrapped[i]); err != nil {
			return fmt.Errorf("opening key file %s: %w", m.File, err)
		}
	}

	for i, m := range moves {
		if err := Write(m.File, wrapped[i]); err != nil {
			return err
		}
	}

	return nil
}
