package founding

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// InstallDir is the subdirectory of a key directory that stands for the machines. It has a
// directory for each installed bundle.
const InstallDir = "machines"

// A Section is a part of a YAML file.
type Section = map[string]any

// WriteSettings replaces settings.yaml by the shared settings of c, and by the nodes' own settings,
// by id.
func (p *Province) WriteSettings(c *config.Config, nodes Section) error {
	shared, err := c.SharedSettings().Render()
	if err != nil {
		return err
	}

	own, err := yaml.Marshal(Section{"nodes": nodes})
	if err != nil {
		return err
	}

	return keydir.Write(filepath.Join(p.Dir(), province.SettingsFile), slices.Concat(shared, own))
}

// Install writes the bundles that are due and unpacks each one that nodes names, by the name of the
// bundle. A node that has no configuration yet is prepared to start; a running one only gets the files.
func (p *Province) Install(nodes map[string]*localnet.Node) error {
	written, err := p.Pack(p.protector, time.Now(), func(name string) bool { return nodes[name] != nil })
	if err != nil {
		return err
	}

	for _, packed := range written {
		if n := nodes[packed.Name]; n != nil {
			if err := install(packed, filepath.Join(p.Dir(), InstallDir, packed.Name), n); err != nil {
				return err
			}
		}
	}

	return nil
}

func install(packed province.Packed, dir string, n *localnet.Node) error {
	b, err := bundle.Open(packed.File)
	if err != nil {
		return err
	}

	if err := b.Unpack(dir); err != nil || n.ConfigFile != "" {
		return err
	}

	n.ConfigFile = filepath.Join(dir, config.NodeFile)
	n.ConfigPin = packed.Pin
	if err := n.Load(); err != nil || packed.Passphrase == "" {
		return err
	}

	n.Config.Keys.Passphrase = []byte(packed.Passphrase) // for a node that runs in this process
	n.Env = slices.Concat(n.Env, []string{keyfile.PassphraseVariable + "=" + packed.Passphrase})
	return nil
}

// InstallNodes is Install for the province's nodes, in their order.
func (p *Province) InstallNodes(nodes []*localnet.Node) error {
	named := map[string]*localnet.Node{}
	for i, n := range nodes {
		name, _, err := p.BundleName(p.Nodes[i].ID)
		if err != nil {
			return err
		}

		named[name] = n
	}

	return p.Install(named)
}

// PublishSettings signs the drafts of access and settings, and sends them to a running node.
func (p *Province) PublishSettings(ctx context.Context, to *localnet.Node) error {
	draft, err := p.DraftSettings()
	if err != nil {
		return err
	}

	signed, err := p.SignSettings(draft, 0, p.protector, p.now())
	if err != nil {
		return err
	}

	return localnet.Retry(
		ctx,
		to.Name+" to accept the province settings",
		localnet.Timeout,
		func(ctx context.Context) error {
			_, err := to.Client.PublishSettings(ctx, signed.Raw)
			return err
		},
		to,
	)
}
