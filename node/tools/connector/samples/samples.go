// Package samples collects sealed files from a table of licences, so that an operator can enrol the
// signers of every authority and type. It needs no node, token or state.
//
// Whoever can write a row chooses its path. The package therefore copies nothing but intact sealed
// files, under names of its own, and writes only inside its folder. A sample still proves nothing
// about its signer; package enrol decides that.
package samples

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// WantedFile is the file in the folder that lists the authorities and types without a sample.
const WantedFile = "wanted.csv"

// A Source is a table, such as a source.Database.
type Source interface {
	Read(ctx context.Context, since time.Time, visit func(*source.Row) error) (source.ReadResult, error)
}

// Config says what to collect. All fields but StatusByWord are required.
type Config struct {
	Source       Source
	Dir          string                      // must exist; files from earlier runs stay
	StatusByWord map[string]statuslog.Status // the table's own words for statuses
	Zone         *time.Location              // applies to times without a zone
	// OnRead follows the rows, and OnSample the combinations of authority and type. They are never
	// called concurrently.
	OnRead, OnSample func(done, total uint64)
}

// A Result counts what Collect has done.
type Result struct {
	Rows      int `json:"rows"`
	Groups    int `json:"groups"` // combinations of authority and type, among the rows that are not adverse
	FilesRead int `json:"filesRead"`
	Unusable  int `json:"unusable"` // of FilesRead, those that are missing or not intact sealed files
	Copied    int `json:"copied"`   // samples that the folder did not have yet
	Wanted    int `json:"wanted"`   // groups without a sample; WantedFile lists them
}

// Collect reads the table once. For each authority and type, it then reads the file of the newest row
// and of up to 32 others at random, and copies one for each combination of certificates, type and
// format to Dir/CODE. A rare seal can be missed.
func Collect(ctx context.Context, cfg Config) (Result, error) {
	root, err := os.OpenRoot(cfg.Dir)
	if err != nil {
		return Result{}, err
	}

	defer root.Close()

	groups, rowCount, err := selectRows(ctx, &cfg)
	if err != nil {
		return Result{}, err
	}

	c := &collector{folder: &folder{root: root}, result: Result{Rows: rowCount, Groups: len(groups)}}
	if err := c.sampleAll(ctx, groups, cfg.OnSample); err != nil {
		return Result{}, fmt.Errorf("collecting samples in %s: %w", cfg.Dir, err)
	}

	markSampledGroups(ctx, cfg.Dir, groups)
	wanted := [][]string{{"authority", "type", "identifier"}}
	for _, g := range groups {
		if !g.hasSample {
			wanted = append(wanted, []string{g.authority, g.licenceType, g.identifier})
		}
	}

	c.result.Wanted = len(wanted) - 1
	if c.result.Wanted == 0 {
		return c.result, root.RemoveAll(WantedFile)
	}

	return c.result, c.folder.write(WantedFile, sheet.Encode(wanted))
}

// markSampledGroups sets hasSample for the groups of the files that dir has already. An administrator exports
// the wanted files there.
func markSampledGroups(ctx context.Context, dir string, groups []*group) {
	wanted := map[string][]*group{} // by authority
	for _, g := range groups {
		if !g.hasSample {
			wanted[g.authority] = append(wanted[g.authority], g)
		}
	}

	if len(wanted) == 0 {
		return
	}

	// The groups of a part that cannot be read stay wanted.
	_ = filepath.WalkDir(dir+string(filepath.Separator), func(path string, _ fs.DirEntry, _ error) error {
		if file := readSealedFile(ctx, path); file != nil {
			for _, g := range wanted[cmp.Or(file.authority, filepath.Base(filepath.Dir(path)))] {
				g.hasSample = g.hasSample || g.isShownBy(file)
			}
		}

		return ctx.Err()
	})
}

type collector struct {
	folder *folder

	mu     sync.Mutex // guards result, and the calls of the progress function
	result Result
}

func (c *collector) sampleAll(ctx context.Context, groups []*group, onSample func(done, total uint64)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var doneCount uint64
	var workers sync.WaitGroup
	groupCh := make(chan *group)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for g := range groupCh {
				counts, err := c.sampleGroup(ctx, g)
				if err != nil {
					cancel(err)
				}

				c.mu.Lock()
				c.result.FilesRead += counts.FilesRead
				c.result.Unusable += counts.Unusable
				c.result.Copied += counts.Copied
				doneCount++
				onSample(doneCount, uint64(len(groups)))
				c.mu.Unlock()
			}
		})
	}

	for _, g := range groups {
		groupCh <- g
	}

	close(groupCh)
	workers.Wait()
	return context.Cause(ctx)
}

// sampleGroup sets g.hasSample, and returns its counts of files.
func (c *collector) sampleGroup(ctx context.Context, g *group) (counts Result, _ error) {
	for _, path := range g.paths() {
		if err := ctx.Err(); err != nil {
			return counts, err
		}

		counts.FilesRead++
		file := readSealedFile(ctx, path)
		if file == nil {
			counts.Unusable++
			continue
		}

		// A file of a different type or authority does not stand for the group, but is a sample all the same.
		g.hasSample = g.hasSample || g.isShownBy(file)
		isNew, err := c.folder.addSample(g.authority, file)
		if err != nil {
			return counts, err
		}

		if isNew {
			counts.Copied++
		}
	}

	return counts, nil
}
