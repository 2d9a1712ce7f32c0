package bundle

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
)

// Where the files in deploy/ provide a node's passphrase and its key holder.
const (
	DefaultPassphraseFile = "/run/hutong/passphrase"
	DefaultHolder         = "/run/hutong-keys/socket"
)

// NodePassphrase checks the passphrase of a key directory against one node's peer key, and returns the passphrase of the packed keys.
// It is the same for all nodes and each time. Guessing the former from the latter costs as much as guessing it from a key file.
func NodePassphrase(source *config.Config, passphrase []byte) (string, error) {
	if _, err := keyfile.LoadIdentity(source.Federation.Identity, source.Node, keyfile.Guard{Passphrase: passphrase}); err != nil {
		return "", err
	}
	key, err := pbkdf2.Key(sha256.New, string(passphrase), []byte("hutong/v1/nodes/"+source.Province+"/"+source.Cluster.ID), 100_000, 16)
	return hex.EncodeToString(key), err
}

// protect puts the collected secrets under the key holder or the nodes' own passphrase, and tells the node where to find that.
func (n *Node) protect(source *config.Config, o Options) error {
	to, keys := keyfile.Guard{Holder: o.Guard.Holder}, &n.Config.Keys
	if to.Holder != nil {
		keys.Holder = cmp.Or(o.Holder, DefaultHolder)
		if _, err := keyfile.LoadIdentity(source.Federation.Identity, source.Node, o.Guard); err != nil { // is it the right holder?
			return err
		}
	} else {
		passphrase, err := NodePassphrase(source, o.Guard.Passphrase)
		if err != nil {
			return err
		}
		to, keys.PassphraseFile = keyfile.Under(passphrase), cmp.Or(o.PassphraseFile, DefaultPassphraseFile)
	}
	for _, path := range source.Files() {
		name := filepath.Base(*path)
		content, packed := n.Files[name]
		var err error
		switch p, held := keyfile.ProtectionOf(content), to.Holder != nil; {
		case p == keyfile.ByHolder && !held:
			err = fmt.Errorf("opening key file %s: %w", *path, keyfile.ErrNoHolder)
		case p == keyfile.ByPassphrase && held && o.PassphraseFile != "" && isAPIKey(source, *path):
			keys.PassphraseFile = o.PassphraseFile // the operator wants clients to connect while the holder is down
		case p == keyfile.ByPassphrase && held:
			err = fmt.Errorf("%s is not in the key holder; run `hutong keys import`", *path)
		case p == keyfile.ByPassphrase, packed && held && slices.Contains(source.ForeignSecrets(), *path):
			n.Files[name], err = keyfile.Convert(*path, keyholder.RoleSecret, o.Guard, to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isAPIKey(c *config.Config, path string) bool {
	return c.API.TLCP != nil && (path == c.API.TLCP.SignKey || path == c.API.TLCP.EncryptKey)
}
