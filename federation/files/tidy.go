package files

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// keepFiles is how long a file stays after it has arrived or was last needed. A slow gate or
	// follower has this long to read it.
	keepFiles = 10 * time.Minute
	// tidyInterval is the time between two searches for files to delete.
	tidyInterval = time.Minute
)

// Tidy bounds the size of a directory that a gate fills. It deletes spare copies, and files that
// the newest base has not needed for ten minutes. It leaves other names alone, and a directory in
// which nothing arrives. It runs until ctx ends, and then returns nil.
func (d *Directory) Tidy(ctx context.Context, log *slog.Logger) error {
	s := sweeper{dir: d}
	children := map[string][]statuslog.Node{}
	failing := false
	for delay.Sleep(ctx, tidyInterval) == nil {
		base, _ := d.newestBase(ctx) // the follower reports that; without a base nothing is needed
		d.mu.Lock()
		quiet := d.arrived.IsZero() || time.Since(d.arrived) > keepFiles/2
		d.mu.Unlock()
		if quiet {
			continue
		}

		n := needsOf(ctx, d, base, children)
		children = n.parts
		err := s.sweep(ctx, n.has, keepFiles)
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn("old files stay in the directory", "directory", d.path, "error", err)
		}

		failing = err != nil
	}

	return nil
}

// needs are the files that a follower of a base may read.
type needs struct {
	parts map[string][]statuslog.Node // with the children of each subtree
	gaps  []delta.Name                // subtrees that have not arrived, so that any file within them may be needed
}

// needsOf returns the needs of a base, which may be nil. It reads only the subtrees that known lacks.
func needsOf(ctx context.Context, src Source, base *delta.Manifest, known map[string][]statuslog.Node) *needs {
	n := &needs{parts: map[string][]statuslog.Node{}}
	if base == nil {
		return n
	}

	n.parts[base.Name()] = nil
	documents := slices.Concat(base.National.Lists, base.National.ConflictingLists)
	for i := range base.Provinces {
		p := &base.Provinces[i]
		documents = append(documents, p.Documents()...)
		if _, edge, err := p.ParseHead(); err == nil {
			n.addSubtrees(ctx, src, delta.Name{Kind: delta.KindSubtree, Province: p.Code}, edge, known)
		}
	}

	for _, digest := range documents {
		n.parts[delta.DocumentName(digest)] = nil
	}

	return n
}

func (n *needs) addSubtrees(
	ctx context.Context,
	src Source,
	name delta.Name,
	nodes []statuslog.Node,
	known map[string][]statuslog.Node,
) {
	for _, name.Node = range nodes {
		children, ok := known[name.String()]
		if !ok {
			s, err := fetch(ctx, src, name.String(), func(raw []byte) (*delta.Subtree, error) {
				return delta.ReadSubtree(name.Node, raw)
			})
			if err != nil {
				n.gaps = append(n.gaps, name)
				continue
			}

			children = s.Children(name.Node)
		}

		n.parts[name.String()] = children
		n.addSubtrees(ctx, src, name, children, known)
	}
}

func (n *needs) has(name string) bool {
	if _, ok := n.parts[name]; ok {
		return true
	}

	f, _ := delta.ParseName(name) // it was listed
	return slices.ContainsFunc(n.gaps, func(gap delta.Name) bool {
		return f.Province == gap.Province && gap.Node.Start() <= f.Node.Start() && end(f.Node) <= end(gap.Node)
	})
}

// A sweeper deletes files from a directory.
type sweeper struct {
	dir    *Directory
	needed map[string]time.Time // when each name was last needed
}

// sweep deletes the files that are at least as old as keep, except one intact copy of each that was
// needed within that time.
func (s *sweeper) sweep(ctx context.Context, needs func(name string) bool, keep time.Duration) error {
	s.dir.mu.Lock()
	err := s.dir.list(ctx)
	copies := maps.Clone(s.dir.copies)
	for name, all := range copies {
		copies[name] = slices.DeleteFunc(slices.Clone(all), func(f *listed) bool {
			return time.Since(f.arrived) < keep
		})
	}

	s.dir.mu.Unlock()
	if err != nil {
		return err
	}

	before := s.needed
	now := time.Now()
	s.needed = map[string]time.Time{}
	for name, old := range copies {
		if needs(name) {
			s.needed[name] = now
			old = s.spare(old)
		} else if at, ok := before[name]; ok && now.Sub(at) < keep {
			s.needed[name] = at
			old = s.spare(old)
		}

		for _, f := range old {
			failed := os.Remove(filepath.Join(s.dir.path, f.file))
			if err == nil && !errors.Is(failed, fs.ErrNotExist) {
				err = failed
			}
		}
	}

	return err
}

// spare returns all copies but one. That is the first that is intact, and the original if possible,
// which a web server needs.
func (s *sweeper) spare(copies []*listed) []*listed {
	if len(copies) < 2 {
		return nil
	}

	slices.SortFunc(copies, func(a, b *listed) int {
		return cmp.Or(len(a.file)-len(b.file), cmp.Compare(a.file, b.file))
	})

	intact := slices.IndexFunc(copies, func(f *listed) bool {
		_, err := s.dir.read(f.file, f.name)
		return err == nil
	})

	return slices.Delete(copies, max(intact, 0), max(intact, 0)+1)
}
