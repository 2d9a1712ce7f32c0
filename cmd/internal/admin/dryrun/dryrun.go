// Package dryrun shows an operator what a change to the trust list would do before it is signed. It
// judges sample credentials under the draft and under the list in force, and reports the
// difference.
//
// It runs the real verification steps, but assumes that every licence is listed, that nothing is
// revoked and that all data is fresh. Its outcomes are therefore not verdicts, and are named
// differently so that nobody mistakes them for verdicts. Nothing about a credential's holder leaves
// the package. The package needs no key, writes nothing and does not use the network.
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
	NationalList *national.Document // must include the province of Draft
	ListInForce  *list.Document     // nil until the first trust list is published
	Draft        *list.Document
	Evaluator    *list.Evaluator // may be nil
	Now          trust.Time

	// ReadSample returns the content of a sample. If it returns a trust.Refusal, the sample counts
	// as unread; any other error ends the run.
	ReadSample func(file string) (string, error)
	// Progress, if not nil, is called after each sample. Calls do not overlap.
	Progress func(done, total uint64)
}

// Run judges the samples at paths, each of which is a file or a folder.
func Run(ctx context.Context, cfg Config, paths []string) (*Report, error) {
	entry, ok := cfg.NationalList.Province(cfg.Draft.Province)
	if !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in national list %d",
			cfg.Draft.Province, cfg.NationalList.Sequence)
	}

	files, err := findFiles(paths)
	if err != nil {
		return nil, err
	}

	draftSim := newSimulation(cfg, cfg.Draft)
	var inForceSim *simulation

	// As on a node, a trust list is in force only while its signers are in the national list.
	if cfg.ListInForce != nil && cfg.ListInForce.CheckSignersListed(entry) == nil {
		inForceSim = newSimulation(cfg, cfg.ListInForce)
	}

	var mu sync.Mutex
	samples := make([]judgedSample, len(files))
	doneCount := 0
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, file := range files {
		group.Go(func() (err error) {
			if samples[i], err = judgeSample(ctx, cfg.ReadSample, file, inForceSim, draftSim); err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()

			doneCount++
			if cfg.Progress != nil {
				cfg.Progress(uint64(doneCount), uint64(len(files)))
			}

			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return nil, err
	}

	return newReport(cfg, inForceSim, draftSim, samples), nil
}

// A judgedSample is one file, judged under both lists.
type judgedSample struct {
	file                       string
	inForceResult, draftResult sampleResult
}

func judgeSample(
	ctx context.Context,
	readSample func(string) (string, error),
	file string,
	inForceSim, draftSim *simulation,
) (judgedSample, error) {
	if err := ctx.Err(); err != nil {
		return judgedSample{}, err
	}

	content, err := readSample(file)
	if _, refused := trust.AsRefusal(err); refused {
		return judgedSample{file: file, draftResult: unreadResult(err)}, nil
	} else if err != nil {
		return judgedSample{}, err
	}

	s := judgedSample{file: file, inForceResult: noListResult, draftResult: draftSim.judge(ctx, file, content)}
	if inForceSim != nil && s.draftResult.outcome != Unread {
		s.inForceResult = inForceSim.judge(ctx, file, content)
	}

	return s, ctx.Err()
}

// findFiles returns each regular file once, ordered as in paths and then by name. Inside a folder
// it follows links only to files.
func findFiles(paths []string) (files []string, _ error) {
	seen := map[string]bool{}
	for _, root := range paths {
		if info, err := os.Stat(root); err == nil && info.IsDir() {
			root += string(filepath.Separator) // makes WalkDir follow a symbolic link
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
