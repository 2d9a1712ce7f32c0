package province

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// initPin sets the pin if it is zero: to the pin of an existing configuration, or else to first.
func (c *Cluster) initPin(first trust.Digest) error {
	if !c.state.Pin.IsZero() {
		return nil
	}
	if files := c.allConfigFiles(); len(files) > 0 {
		cfg, err := config.Load(files[0])
		if err != nil {
			return fmt.Errorf("looking up which national list the cluster started from: %w", err)
		}
		first = cfg.Pin()
	}
	c.state.Pin = first
	return nil
}

// replacesPinned reports whether d was signed instead of the pinned list, which means that no node received the pinned list.
func (c *Cluster) replacesPinned(d *national.Document) bool {
	switch held := c.enrollment.National; {
	case d.Digest == c.state.Pin:
		return false
	case d.Sequence == 1:
		return true // no earlier list exists, and no later one has been imported
	case held == nil || held.Digest != c.state.Pin:
		return false
	default:
		return d.Sequence == held.Sequence || d.Sequence == held.Sequence+1 && d.Previous != held.Digest
	}
}

// checkPin sets the pin before d is imported. If d replaces the pinned list, checkPin pins d, or returns NotPinned if configurations
// exist.
func (c *Cluster) checkPin(d *national.Document) error {
	if err := c.initPin(d.Digest); err != nil {
		return err
	}
	if !c.replacesPinned(d) {
		return nil
	}
	if files := c.allConfigFiles(); len(files) > 0 {
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, but %s pins %s, a conflicting list; if the coordinator dropped that list before any node had it, repeat with --repin",
			d.Sequence, d.Digest.Short(), files[0], c.state.Pin.Short())
	}
	c.state.Pin = d.Digest
	return nil
}

// allConfigFiles returns the existing configuration files, including those of removed nodes.
func (c *Cluster) allConfigFiles() (files []string) {
	for i := range c.state.Nodes {
		if path := filepath.Join(c.dir, yamlFile(i)); keydir.Exists(path) {
			files = append(files, path)
		}
	}
	return files
}

// Repin pins nationalList instead of a list that the coordinator dropped before any node had it. It changes only the pin and returns
// the changed configurations, which are none if the pinned list was not dropped. Call ImportNational afterwards.
//
// Repin fails with NotReady if a node has data, because that data belongs to a cluster with the old pin.
func (c *Cluster) Repin(nationalList []byte) (changed []string, err error) {
	d, err := c.enrollment.readNewer(nationalList)
	if err != nil {
		return nil, err
	}
	if err := c.initPin(d.Digest); err != nil {
		return nil, err
	}
	if !c.replacesPinned(d) {
		return nil, nil
	}
	files := c.allConfigFiles()
	pinned := make([]string, len(files))
	for i, path := range files {
		cfg, err := config.Load(path)
		if err != nil {
			return nil, err
		}
		entries, err := os.ReadDir(cfg.DataDir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("looking for data of %s: %w", cfg.Node, err)
		}
		if len(entries) > 0 {
			return nil, trust.Refuse(trust.NotReady, "%s has data of a node that was started from national list %s; if no node ever accepted that list, stop all nodes and empty their data directories first", cfg.DataDir, c.state.Pin.Short())
		}
		pinned[i] = cfg.NationalPin
	}
	for i, path := range files {
		text, err := keydir.Read(path)
		if err != nil {
			return changed, err
		}
		if err := config.Write(path, bytes.ReplaceAll(text, []byte(pinned[i]), []byte(d.Digest.String()))); err != nil {
			return changed, err
		}
		changed = append(changed, path)
	}
	c.state.Pin = d.Digest // after the files, so that an interrupted call can be repeated
	return changed, c.state.save(c.dir)
}
