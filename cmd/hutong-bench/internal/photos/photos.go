// Package photos is `hutong-bench photos`: it simulates hand-held photos of codes, and compares readers on them.
//
// The simulator has perspective, bent paper, blur, uneven light, noise and JPEG. It has no clutter, glare or damage, so real photos are
// harder.
package photos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"golang.org/x/sync/errgroup"
)

// Options are the settings of Measure.
type Options struct {
	Seed         uint64
	Count, Large int      // photos of each kind, of 2 and of 12 megapixels
	This         []string // the command that runs this build's probe
	Baseline     string   // a commit, or ""
	Keep         string   // a directory for the photos, or ""
	Progress     func(stage string)
}

// The widths of the photos, in pixels.
const smallWidth, largeWidth = 1600, 4000

// A shot is one photo.
type shot struct{ file, kind, text string }

// Measure makes the photos and runs the readers on them. It fails if this build gives a wrong text.
func Measure(ctx context.Context, o Options) (*Report, error) {
	work, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	dir := cmp.Or(o.Keep, work)
	r := &Report{Seed: o.Seed, PerKind: o.Count + o.Large, Missing: map[string]string{}}
	readers := r.findReaders(ctx, o, work)
	for _, size := range []struct{ width, count int }{{smallWidth, o.Count}, {largeWidth, o.Large}} {
		shots, err := shootAll(ctx, o, dir, size.width, size.count)
		if err != nil {
			return nil, err
		}
		for i, reader := range readers {
			if err := r.Readers[i].measure(ctx, o, reader, dir, size.width, shots); err != nil {
				return nil, fmt.Errorf("running %s: %w", reader.name, err)
			}
		}
	}
	if wrong := r.Readers[0].Wrong; wrong > 0 {
		return nil, fmt.Errorf("this build gave a wrong text for %d photos", wrong)
	}
	r.judge(o.Baseline)
	return r, nil
}

// findReaders returns the readers that can be had, this build first, and gives each its place in the report.
func (r *Report) findReaders(ctx context.Context, o Options, work string) []reader {
	readers := []reader{{thisBuild, o.This}}
	add := func(name string, found reader, err error) {
		if err != nil {
			r.Missing[name] = err.Error()
			return
		}
		readers = append(readers, found)
	}
	if o.Baseline != "" {
		o.Progress("building " + o.Baseline)
		old, err := buildOld(ctx, o.Baseline, work)
		add(o.Baseline, old, err)
	}
	path, err := exec.LookPath(zxing)
	add(zxing, reader{zxing, []string{path, "-format", "QRCode", "-1"}}, err)
	for _, reader := range readers {
		r.Readers = append(r.Readers, &Score{Name: reader.name, ByKind: map[string]int{}})
	}
	return readers
}

// shootAll writes count photos of each kind to dir. A photo depends only on the seed, its width, its kind and its number.
func shootAll(ctx context.Context, o Options, dir string, width, count int) ([]shot, error) {
	if count == 0 {
		return nil, nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	shots := make([]shot, len(kinds)*count)
	for i, k := range kinds {
		o.Progress(fmt.Sprintf("making %d photos of %d pixels: %s (%d of %d)", count, width, k.name, i+1, len(kinds)))
		var group errgroup.Group
		group.SetLimit(runtime.GOMAXPROCS(0))
		for n := 0; n < count && ctx.Err() == nil; n++ {
			group.Go(func() error {
				data, text, err := simulate(k, width, rand.New(rand.NewPCG(o.Seed, uint64(width)<<32|uint64(i<<16|n))))
				if err != nil {
					return err
				}
				name := fmt.Sprintf("%s-%d-%03d.jpg", k.name, width, n)
				shots[i*count+n] = shot{name, k.name, text}
				return os.WriteFile(filepath.Join(dir, name), data, 0o666)
			})
		}
		if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
			return nil, err
		}
	}
	return shots, nil
}

// measure adds what a reader makes of photos of one width.
func (s *Score) measure(ctx context.Context, o Options, r reader, dir string, width int, shots []shot) error {
	if len(shots) == 0 {
		return nil
	}
	o.Progress(fmt.Sprintf("%s reads %d photos of %d pixels", r.name, len(shots), width))
	files := make([]string, len(shots))
	for i, shot := range shots {
		files[i] = shot.file
	}
	texts, took, err := r.read(ctx, dir, files)
	if err != nil {
		return err
	}
	s.count(shots, texts)
	if mean := float64(took.Microseconds()/100/int64(len(shots))) / 10; width == largeWidth {
		s.LargeMs = mean
	} else {
		s.SmallMs = mean
	}
	return nil
}
