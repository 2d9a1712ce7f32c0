package localnet

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
)

// renderConfig links the files of Config into the node's directory, and returns the text of
// ConfigFile.
func (n *Node) renderConfig() ([]byte, error) {
	cfg := n.Config
	if i := slices.Index(cfg.Cluster.Members, cfg.LocalMember()); i >= 0 && !cfg.Cluster.Bootstrap {
		cfg.Cluster.Members = slices.Clone(cfg.Cluster.Members)
		cfg.Cluster.Members[i].Joined = true
	}

	if err := linkFiles(filepath.Dir(n.ConfigFile), cfg.PathsByFileName()); err != nil {
		return nil, err
	}

	if n.Settings != nil {
		key, err := n.Settings.Key.Public().MarshalText()
		if err := errors.Join(err, n.writeSettingsFile()); err != nil {
			return nil, err
		}

		cfg.SettingsKey = string(key)
	}

	return cfg.Render()
}

// linkFiles gives files their fixed names in dir, and removes the links that are no longer wanted.
// Nodes on one machine thereby share their keys, and see changes to a file. A relative path is
// relative to dir.
func linkFiles(dir string, pathsByName map[string]string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	isTarget := map[string]bool{}
	for name, path := range pathsByName {
		if !filepath.IsAbs(path) {
			pathsByName[name] = filepath.Join(dir, path)
		}

		isTarget[pathsByName[name]] = true
	}

	for _, e := range entries {
		linkPath := filepath.Join(dir, e.Name())
		isKnownLink := e.Type()&os.ModeSymlink != 0 && config.IsKnownFile(e.Name())
		if isKnownLink && !isTarget[linkPath] {
			if err := os.Remove(linkPath); err != nil {
				return err
			}
		}
	}

	for name, path := range pathsByName {
		if linkPath := filepath.Join(dir, name); linkPath != path {
			if err := os.Symlink(path, linkPath); err != nil {
				return err
			}
		}
	}

	return nil
}
