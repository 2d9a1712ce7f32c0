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

// InstallDir is the subdirectory of a key directory that simulates the machines. It has a directory
// for each installed bundle.
const InstallDir = "machines"

// A YAMLSection is a part of a YAML file.
type YAMLSection = map[string]any

// WriteSettings overwrites settings.yaml with the shared settings of cfg and the per-node settings
// in settingsByNodeID.
func (p *Province) WriteSettings(cfg *config.Config, settingsByNodeID YAMLSection) error {
	sharedYAML, err := cfg.SharedSettings().Render()
	if err != nil {
		return err
	}

	nodesYAML, err := yaml.Marshal(YAMLSection{"nodes": settingsByNodeID})
	if err != nil {
		return err
	}

	return keydir.WriteFile(filepath.Join(p.Dir(), province.SettingsFile), slices.Concat(sharedYAML, nodesYAML))
}

// InstallBundles writes the bundles that are missing or out of date, and unpacks those that have an
// entry in nodesByBundle. A node that has no configuration yet is prepared to start; a running one
// only gets the files.
func (p *Province) InstallBundles(nodesByBundle map[string]*localnet.Node) error {
	bundles, err := p.WriteBundles(
		p.protector,
		time.Now(),
		func(name string) bool { return nodesByBundle[name] != nil },
	)
	if err != nil {
		return err
	}

	for _, packedBundle := range bundles {
		if n := nodesByBundle[packedBundle.Name]; n != nil {
			targetDir := filepath.Join(p.Dir(), InstallDir, packedBundle.Name)
			if err := installBundle(packedBundle, targetDir, n); err != nil {
				return err
			}
		}
	}

	return nil
}

func installBundle(packedBundle province.PackedBundle, dir string, node *localnet.Node) error {
	b, err := bundle.Open(packedBundle.File)
	if err != nil {
		return err
	}

	if err := b.Unpack(dir); err != nil {
		return err
	}

	if node.ConfigFile != "" {
		return nil
	}

	node.ConfigFile = filepath.Join(dir, config.NodeFile)
	node.ConfigPin = packedBundle.Pin
	if err := node.LoadConfig(); err != nil {
		return err
	}

	if packedBundle.Passphrase == "" {
		return nil
	}

	node.Config.Keys.Passphrase = []byte(packedBundle.Passphrase) // for a node that runs in this process
	node.Env = slices.Concat(node.Env, []string{keyfile.PassphraseEnvVar + "=" + packedBundle.Passphrase})
	return nil
}

// InstallNodes is like InstallBundles, but takes the province's nodes in order.
func (p *Province) InstallNodes(nodes []*localnet.Node) error {
	nodesByBundle := map[string]*localnet.Node{}
	for i, n := range nodes {
		name, _, err := p.BundleName(p.Nodes[i].ID)
		if err != nil {
			return err
		}

		nodesByBundle[name] = n
	}

	return p.InstallBundles(nodesByBundle)
}

// PublishSettings signs the drafts of access and settings, and sends them to a running node.
func (p *Province) PublishSettings(ctx context.Context, node *localnet.Node) error {
	draft, err := p.DraftSettings()
	if err != nil {
		return err
	}

	signedSettings, err := p.SignSettings(draft, 0, p.protector, p.now())
	if err != nil {
		return err
	}

	return localnet.Retry(
		ctx,
		node.Name+" to accept the province settings",
		localnet.Timeout,
		func(ctx context.Context) error {
			_, err := node.Client.PublishSettings(ctx, signedSettings.Raw)
			return err
		},
		node,
	)
}
