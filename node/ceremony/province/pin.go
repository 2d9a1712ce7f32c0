package province

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// settlePin notes which national list the cluster starts from, where the folder does not know it: the one that its nodes'
// configurations pin, for a folder of an earlier version, else first.
func (c *Cluster) settlePin(first trust.Digest) error {
	if !c.state.Pin.IsZero() {
		return nil
	}
	if files := c.configurations(); len(files) > 0 {
		cfg, err := config.Load(files[0])
		if err != nil {
			return fmt.Errorf("looking up which national list the cluster started from: %w", err)
		}
		first = cfg.Pin()
	}
	c.state.Pin = first
	return nil
}

// dropped reports whether d was signed in place of the list that is pinned, which then no node can ever have been given.
func (c *Cluster) dropped(d *national.Document) bool {
	switch held := c.enrollment.National; {
	case d.Digest == c.state.Pin:
		return false
	case d.Sequence == 1:
		return true // there is no earlier list that could be pinned, and the folder has no later one
	case held == nil || held.Digest != c.state.Pin:
		return false
	default:
		return d.Sequence == held.Sequence || d.Sequence == held.Sequence+1 && d.Previous != held.Digest
	}
}

// checkPin settles which list the cluster starts from before d is taken in. Where d stands in place of the pinned one, that
// is d; it is refused as NotPinned while configurations name the other.
func (c *Cluster) checkPin(d *national.Document) error {
	if err := c.settlePin(d.Digest); err != nil {
		return err
	}
	if !c.dropped(d) {
		return nil
	}
	if files := c.configurations(); len(files) > 0 {
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, and %s pins %s, another list in its place; if the coordinator dropped that one before a node had it, repeat with --repin",
			d.Sequence, d.Digest.Short(), files[0], c.state.Pin.Short())
	}
	c.state.Pin = d.Digest
	return nil
}

// configurations returns the files of the nodes' configurations that are there.
func (c *Cluster) configurations() (files []string) {
	for i := range c.state.Nodes {
		if path := filepath.Join(c.dir, yamlFile(i)); keydir.Exists(path) {
			files = append(files, path)
		}
	}
	return files
}

// Repin has the nodes' configurations pin a national list in place of one that the coordinator dropped before any node had
// it; all else in them stays. It returns the files that it changed: none when the pinned list was not dropped. Nodes takes the
// list in afterwards.
//
// It is refused as NotReady when a node has data: they belong to a cluster that starts from the list that was dropped.
func (c *Cluster) Repin(nationalList []byte) (changed []string, err error) {
	d, err := c.enrollment.following(nationalList)
	if err != nil {
		return nil, err
	}
	if err := c.settlePin(d.Digest); err != nil {
		return nil, err
	}
	if !c.dropped(d) {
		return nil, nil
	}
	files := c.configurations()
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
			return nil, trust.Refuse(trust.NotReady, "%s has data of a node that was started from national list %s; if no node ever took that list, stop all nodes of the cluster and empty their data folders first", cfg.DataDir, c.state.Pin.Short())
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
	c.state.Pin = d.Digest // after the files: cut off before, a second call finds the same ones
	return changed, c.state.save(c.dir)
}
