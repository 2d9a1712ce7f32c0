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
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// fileRetention is how long a file stays after it has arrived or was last needed. A slow gate
	// or follower has this long to read it.
	fileRetention = 10 * time.Minute
	// cleanupInterval is the time between two searches for files to delete.
	cleanupInterval = time.Minute
)

// RunCleanup bounds the size of a directory that a gate fills. It deletes redundant copies, and
// files that the newest base has not needed for ten minutes. It does not touch files with other
// names, and does nothing while no files are arriving. It runs until ctx is done, and then returns
// nil.
func (d *Directory) RunCleanup(ctx context.Context, log *slog.Logger) error {
	dirSweeper := sweeper{dir: d}
	childrenByPart := map[string][]statuslog.Node{}
	wasFailing := false
	for delay.Sleep(ctx, cleanupInterval) == nil {
		base, _ := d.newestBase(ctx) // The follower reports the error. Without a base, no files are needed.
		d.mu.Lock()
		isIdle := d.lastArrivalAt.IsZero() || time.Since(d.lastArrivalAt) > fileRetention/2
		d.mu.Unlock()
		if isIdle {
			continue
		}

		neededSet := filesNeededBy(ctx, d, base, childrenByPart)
		childrenByPart = neededSet.childrenByPart
		err := dirSweeper.sweep(ctx, neededSet.contains, fileRetention)
		if err != nil && !wasFailing && ctx.Err() == nil {
			log.Warn("cannot delete old files from the directory", "directory", d.path, "error", err)
		}

		wasFailing = err != nil
	}

	return nil
}

// neededFiles is the set of files that a follower of a base may read.
type neededFiles struct {
	childrenByPart map[string][]statuslog.Node // has a key for every needed file; only subtrees have children
	// subtrees that have not arrived, so that any file within them may be needed
	missingSubtrees []mirrorfile.FileName
}

// filesNeededBy returns the files that a base needs. base may be nil. It reads only the subtrees
// that are missing from knownChildren.
func filesNeededBy(
	ctx context.Context,
	src Source,
	base *mirrorfile.Manifest,
	knownChildren map[string][]statuslog.Node,
) *neededFiles {
	needed := &neededFiles{childrenByPart: map[string][]statuslog.Node{}}
	if base == nil {
		return needed
	}

	needed.childrenByPart[base.FileName()] = nil
	documentDigests := slices.Concat(base.National.Lists, base.National.ConflictingLists)
	for i := range base.Provinces {
		p := &base.Provinces[i]
		documentDigests = append(documentDigests, p.DocumentDigests()...)
		if _, edge, err := p.ParseHead(); err == nil {
			needed.addSubtrees(
				ctx,
				src,
				mirrorfile.FileName{Kind: mirrorfile.KindSubtree, Province: p.Code},
				edge,
				knownChildren,
			)
		}
	}

	for _, digest := range documentDigests {
		needed.childrenByPart[mirrorfile.DocumentName(digest)] = nil
	}

	return needed
}

func (n *neededFiles) addSubtrees(
	ctx context.Context,
	src Source,
	name mirrorfile.FileName,
	nodes []statuslog.Node,
	knownChildren map[string][]statuslog.Node,
) {
	for _, name.Node = range nodes {
		children, ok := knownChildren[name.String()]
		if !ok {
			s, err := fetchAndParse(ctx, src, name.String(), func(raw []byte) (*mirrorfile.Subtree, error) {
				return mirrorfile.ReadSubtree(name.Node, raw)
			})
			if err != nil {
				n.missingSubtrees = append(n.missingSubtrees, name)
				continue
			}

			children = s.Children(name.Node)
		}

		n.childrenByPart[name.String()] = children
		n.addSubtrees(ctx, src, name, children, knownChildren)
	}
}

func (n *neededFiles) contains(name string) bool {
	if _, ok := n.childrenByPart[name]; ok {
		return true
	}

	parsedName, _ := mirrorfile.ParseName(name) // only valid names are listed
	return slices.ContainsFunc(n.missingSubtrees, func(missingSubtree mirrorfile.FileName) bool {
		return parsedName.Province == missingSubtree.Province &&
			missingSubtree.Node.Start() <= parsedName.Node.Start() &&
			subtreeEnd(parsedName.Node) <= subtreeEnd(missingSubtree.Node)
	})
}

// A sweeper deletes files from a directory.
type sweeper struct {
	dir          *Directory
	lastNeededAt map[string]time.Time // by content name
}

// sweep deletes the files that are at least as old as retention. It keeps one intact copy of each
// file that was needed within that period.
func (s *sweeper) sweep(ctx context.Context, isNeeded func(name string) bool, retention time.Duration) error {
	s.dir.mu.Lock()
	err := s.dir.scan(ctx)
	oldCopiesByName := maps.Clone(s.dir.copiesByContentName)
	for name, files := range oldCopiesByName {
		oldCopiesByName[name] = slices.DeleteFunc(slices.Clone(files), func(f *listedFile) bool {
			return time.Since(f.arrivedAt) < retention
		})
	}

	s.dir.mu.Unlock()
	if err != nil {
		return err
	}

	prevNeededAt := s.lastNeededAt
	now := time.Now()
	s.lastNeededAt = map[string]time.Time{}
	for name, oldCopies := range oldCopiesByName {
		if isNeeded(name) {
			s.lastNeededAt[name] = now
			oldCopies = s.redundantCopies(oldCopies)
		} else if neededAt, ok := prevNeededAt[name]; ok && now.Sub(neededAt) < retention {
			s.lastNeededAt[name] = neededAt
			oldCopies = s.redundantCopies(oldCopies)
		}

		for _, f := range oldCopies {
			removeErr := os.Remove(filepath.Join(s.dir.path, f.fileName))
			if errors.Is(removeErr, fs.ErrNotExist) {
				continue
			}

			if err == nil { // keep the first error, and still try the other files
				err = removeErr
			}
		}
	}

	return err
}

// redundantCopies returns all copies except the one to keep. It keeps the first intact copy and
// prefers the original, which a web server needs.
func (s *sweeper) redundantCopies(copies []*listedFile) []*listedFile {
	if len(copies) < 2 {
		return nil
	}

	slices.SortFunc(copies, func(a, b *listedFile) int {
		return cmp.Or(len(a.fileName)-len(b.fileName), cmp.Compare(a.fileName, b.fileName))
	})

	intactIndex := slices.IndexFunc(copies, func(f *listedFile) bool {
		_, err := s.dir.readIntact(f.fileName, f.contentName)
		return err == nil
	})

	return slices.Delete(copies, max(intactIndex, 0), max(intactIndex, 0)+1)
}
