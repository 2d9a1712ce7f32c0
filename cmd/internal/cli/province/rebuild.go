package province

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// oldNodeFlags locate the files of a node that has keys which are missing from the key directory.
type oldNodeFlags struct {
	dir, passphraseFile, keyServer string
}

func addOldNodeFlags(c *cobra.Command) *oldNodeFlags {
	flags := new(oldNodeFlags)
	f := c.Flags()
	f.StringVar(&flags.dir, "old-node", "",
		"if the key directory was lost: import the missing keys from this copy of a node's /etc/hutong")
	f.StringVar(&flags.passphraseFile, "old-passphrase-file", "",
		"with --old-node: a copy of that node's /run/hutong/passphrase")
	f.StringVar(&flags.keyServer, "old-key-server", "",
		"with --old-node: socket of a key server that can decrypt that node's files")
	return flags
}

// loadSubjectKeys opens the node's subject keys, oldest first. It returns nil if none of the flags
// is set.
func (o *oldNodeFlags) loadSubjectKeys() (keys []*statuslog.SubjectKey, _ error) {
	if *o == (oldNodeFlags{}) {
		return nil, nil
	}

	paths, err := config.SubjectKey.ListFiles(o.dir)
	if err != nil {
		return nil, err
	}

	if len(paths) == 0 {
		return nil, errors.New("--old-node must be a copy of a node's /etc/hutong that contains the subject-N.pem files")
	}

	protector, err := o.openProtector()
	if err != nil {
		return nil, err
	}
	defer protector.Close()

	for _, path := range paths {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errOldProtectorRequired)
		}

		keys = append(keys, key)
	}

	return keys, nil
}

var errOldProtectorRequired = errors.New("specify a copy of the old node's /run/hutong/passphrase with --old-passphrase-file, or its key server with --old-key-server")

func (o *oldNodeFlags) openProtector() (protector keyfile.Protector, err error) {
	switch {
	case o.keyServer != "":
		protector.KeyServer = keyclient.New(keyclient.Config{Socket: o.keyServer})
	case o.passphraseFile != "":
		protector.Passphrase, err = keyfile.ReadPassphrase(o.passphraseFile)
	default:
		err = errOldProtectorRequired
	}

	return protector, err
}

// importKeys stores subjectKeys and the old node's other keys in the directory, and writes bundles that
// contain them.
func (o *oldNodeFlags) importKeys(c *cobra.Command, p *province.Province, subjectKeys []*statuslog.SubjectKey) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}
	defer protector.Close()

	if err := p.ImportSubjectKeys(subjectKeys, protector); err != nil {
		return err
	}

	oldProtector, err := o.openProtector()
	if err != nil {
		return err
	}
	defer oldProtector.Close()

	importedKeys, err := p.ImportNodeKeys(o.dir, oldProtector, protector, cli.Now())
	if err != nil {
		return err
	}

	for _, key := range importedKeys {
		cli.PreviewPrinter(c).Printf("imported the node's key %s as %s\n", key.ID.Short(), key.File)
	}

	newBundles, err := writeOutdatedBundles(c, p, protector)
	if err != nil {
		return err
	}

	newBundles.print(cli.PreviewPrinter(c))
	return nil
}
