package province

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

var errNoConfigurations = errors.New("the nodes have no configurations yet; run `hutong province nodes`")

type provincePackOutput struct {
	Written []string `json:"written"`
}

func provincePack() *cobra.Command {
	var o bundle.Options
	c := cli.Command("pack --dir DIR --out DIR", cobra.NoArgs, "Collect each node's configuration and keys for its machine, container or pod")
	c.Long = `Writes a directory for each node with node.yaml and the files that it names. Copy its content to /etc/hutong.
The list keys and CA keys stay behind. No passphrase is written: the nodes need a key holder, or the output of node-passphrase.`
	out := cli.RequiredFlag(c, "out", "directory to create")
	c.Flags().StringSliceVar(&o.Allow, "allow", nil, "address ranges to add to api.allow")
	c.Flags().BoolVar(&o.Container, "container", false, "listen on all addresses, with HTTP on port 8100")
	c.Flags().StringSliceVar(&o.ClusterHosts, "cluster-host", nil, "the host of each node in the cluster's private network")
	c.Flags().StringVar(&o.PassphraseFile, "node-passphrase-file", "", "where a node reads its passphrase")
	c.Flag("node-passphrase-file").DefValue = bundle.DefaultPassphraseFile // for the help; with a key holder there is no default
	c.Flags().StringVar(&o.Holder, "node-key-holder", bundle.DefaultHolder, "where a node finds its key holder, with --key-holder")
	c.Flags().StringVar(&o.DataDir, "node-data-dir", bundle.DefaultDataDir, "where a node stores its data")
	manifest := c.Flags().String("kubernetes", "", "check this manifest, and write secrets.json for it instead of directories")
	c.MarkFlagsMutuallyExclusive("kubernetes", "cluster-host")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) (err error) {
		o.Guard = guard
		if s := p.Signatures(); s.Enabled() {
			o.Serial = s.NextSerial()
			if o.ConfigKey, err = s.Key(guard); err != nil {
				return err
			}
		}
		var written []string
		switch files := p.Cluster.ConfigFiles(); {
		case len(files) == 0:
			err = errNoConfigurations
		case *manifest != "":
			written, err = packSecrets(files, o, *manifest, *out)
		default:
			written, err = packDirectories(files, o, *out)
		}
		if err != nil {
			return err
		}
		return cli.Emit(c, provincePackOutput{written}, func(w words.Printer) {
			for _, path := range written {
				w.Printf("wrote %s\n", path)
			}
			if guard.Holder == nil {
				w.Printf("Each node needs the output of `hutong province node-passphrase` in %s.\n", cmp.Or(o.PassphraseFile, bundle.DefaultPassphraseFile))
			}
		})
	})
}

func packDirectories(files []string, o bundle.Options, out string) (written []string, err error) {
	for _, file := range files {
		n, err := bundle.Pack(file, o)
		if err != nil {
			return nil, err
		}
		dir := filepath.Join(out, n.Name)
		if err := n.Write(dir); err != nil {
			return nil, err
		}
		written = append(written, dir)
	}
	return written, nil
}

func packSecrets(files []string, o bundle.Options, manifest, out string) (written []string, err error) {
	m, err := keydir.Parse(manifest, bundle.ReadDeployment)
	if err != nil {
		return nil, err
	}
	secrets, err := m.Secrets(files, o)
	if err != nil {
		return nil, err
	}
	if err := keydir.Create(out); err != nil {
		return nil, err
	}
	file := filepath.Join(out, "secrets.json")
	return []string{file}, keyfile.Write(file, secrets)
}

type nodePassphraseOutput struct {
	Passphrase string `json:"passphrase"`
}

func provinceNodePassphrase() *cobra.Command {
	c := cli.Command("node-passphrase --dir DIR", cobra.NoArgs, "Print the passphrase of the packed keys, which does not open the key directory")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		files := p.Cluster.ConfigFiles()
		if len(files) == 0 {
			return errNoConfigurations
		}
		if guard.Holder != nil {
			return errors.New("nodes with a key holder need no passphrase")
		}
		cfg, err := config.Load(files[0])
		if err != nil {
			return err
		}
		passphrase, err := bundle.NodePassphrase(cfg, guard.Passphrase)
		if err != nil {
			return err
		}
		return cli.Emit(c, nodePassphraseOutput{passphrase}, func(w words.Printer) { w.Printf("%s\n", passphrase) })
	})
}
