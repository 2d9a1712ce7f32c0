package localnet

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
)

// render links the files of Config into the node's directory, and returns the text of ConfigFile.
func (n *Node) render() ([]byte, error) {
	cfg := n.Config
	if i := slices.Index(cfg.Cluster.Members, cfg.Self()); i >= 0 && !cfg.Cluster.Bootstrap {
		cfg.Cluster.Members = slices.Clone(cfg.Cluster.Members)
		cfg.Cluster.Members[i].Joined = true
	}

	if err := link(filepath.Dir(n.ConfigFile), cfg.PathsByFileName()); err != nil {
		return nil, err
	}

	if n.Settings != nil {
		key, err := n.Settings.Key.Public().MarshalText()
		if err := errors.Join(err, n.pack()); err != nil {
			return nil, err
		}

		cfg.SettingsKey = string(key)
	}

	return cfg.Render()
}

// link gives files their fixed names in dir, and removes the links that are no longer wanted. Nodes on
// one machine thereby share their keys, and see a file change. A relative path is relative to dir.
func link(dir string, named map[string]string) error {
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

	kept := map[string]bool{}
	for name, path := range named {
		if !filepath.IsAbs(path) {
			named[name] = filepath.Join(dir, path)
		}

		kept[named[name]] = true
	}

	for _, e := range entries {
		if at := filepath.Join(dir, e.Name()); e.Type()&os.ModeSymlink != 0 && config.IsKnownFile(e.Name()) && !kept[at] {
			err = errors.Join(err, os.Remove(at))
		}
	}

	for name, path := range named {
		if at := filepath.Join(dir, name); at != path {
			err = errors.Join(err, os.Symlink(path, at))
		}
	}

	return err
}
