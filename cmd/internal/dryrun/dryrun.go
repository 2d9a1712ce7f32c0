// Package dryrun shows an operator what a change of the trust list would do before it is signed. It
// judges sample credentials under the draft and under the list in force, and reports the difference.
//
// It runs the real steps of a verdict, but supposes that nothing is revoked and that all data is
// fresh. Its outcomes are therefore not verdicts, and have other names so that nobody mistakes them
// for one. Nothing about a credential's holder leaves the package. It needs no key, writes nothing
// and uses no network.
package dryrun

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Config describes a dry run.
type Config struct {
	National *national.Document // must have the province of Draft
	InForce  *list.Document     // the published list; nil before the first
	Draft    *list.Document
	Now      trust.Time

	// Read returns the content of a sample. After a trust.Refusal the sample counts as unread; any
	// other error ends the run.
	Read func(file string) (string, error)
	// Progress, if not nil, is called after each sample. Calls do not overlap.
	Progress func(done, total uint64)
}

// Run judges the files at paths, and those in the folders among them.
func Run(ctx context.Context, cfg Config, paths []string) (*Report, error) {
	entry, ok := cfg.National.Province(cfg.Draft.Province)
	if !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			cfg.Draft.Province, cfg.National.Sequence)
	}

	files, err := findFiles(paths)
	if err != nil {
		return nil, err
	}

	draft := suppose(cfg.National, cfg.Draft, cfg.Now)
	var inForce *supposition

	// as on a node, a list counts only while its signers are listed
	if cfg.InForce != nil && cfg.InForce.CheckKeys(entry) == nil {
		inForce = suppose(cfg.National, cfg.InForce, cfg.Now)
	}

	var mu sync.Mutex
	samples := make([]sample, len(files))
	done := 0
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, file := range files {
		group.Go(func() (err error) {
			if samples[i], err = try(ctx, cfg.Read, file, inForce, draft); err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()

			done++
			if cfg.Progress != nil {
				cfg.Progress(uint64(done), uint64(len(files)))
			}

			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return nil, err
	}

	return report(cfg, inForce, draft, samples), nil
}

// A sample is one file, judged under both lists.
type sample struct {
	file          string
	before, after finding
}

func try(
	ctx context.Context,
	read func(string) (string, error),
	file string,
	inForce, draft *supposition,
) (sample, error) {
	if err := ctx.Err(); err != nil {
		return sample{}, err
	}

	content, err := read(file)
	if _, refused := trust.AsRefusal(err); refused {
		return sample{file: file, after: unread(err)}, nil
	} else if err != nil {
		return sample{}, err
	}

	s := sample{file: file, before: withoutList, after: draft.judge(ctx, file, content)}
	if inForce != nil && s.after.outcome != Unread {
		s.before = inForce.judge(ctx, file, content)
	}

	return s, ctx.Err()
}

// findFiles returns each regular file once, in the order of paths and then by name. Inside a folder
// it follows links only to files.
func findFiles(paths []string) (files []string, _ error) {
	seen := map[string]bool{}
	for _, root := range paths {
		if info, err := os.Stat(root); err == nil && info.IsDir() {
			root += string(filepath.Separator) // follows a link
		}

		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}

			info, err := os.Stat(path)
			if path = filepath.Clean(path); err == nil && info.Mode().IsRegular() && !seen[path] {
				seen[path] = true
				files = append(files, path)
			}

			return err
		})
		if err != nil {
			return nil, fmt.Errorf("looking for samples: %w", err)
		}
	}

	return files, nil
}
