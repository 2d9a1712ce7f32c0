package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/photos"
	"github.com/hutong-project/hutong/cmd/hutong-bench/internal/photos/probe"
)

func photosCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "photos",
		Short: "Hand-held photos of codes that are read, and the CPU time, beside an older build and ZXingReader",
		Long: `Simulates photos of six kinds: three tilts, bent paper, blur and distance. The same seed gives the same photos.
This build, an older one and ZXingReader read them, each in a process of its own. The run fails if this build gives a wrong text.
The older build needs git, tar and go, and a clone of Hutong as the working directory. Debian has ZXingReader in zxing-cpp-tools.
A reader that cannot be had is left out, and the report says so.`,
		Example: "  hutong-bench photos --seed 7",
	}
	o := photos.Options{Progress: progress}
	c.Flags().Uint64Var(&o.Seed, "seed", 1, "selects the photos")
	c.Flags().IntVar(&o.Count, "count", 25, "photos of each kind, of 2 megapixels")
	c.Flags().IntVar(&o.Large, "large", 3, "further photos of each kind, of 12 megapixels")
	c.Flags().StringVar(&o.Baseline, "baseline", "ef91f5c3", "the commit of the older build; empty for none")
	c.Flags().StringVar(&o.Keep, "keep", "", "write the photos to this directory, and keep them")
	return measuring(c, func(ctx context.Context) (_ report, err error) {
		if min(o.Count, o.Large) < 0 || max(o.Count, o.Large) > 1000 || o.Count+o.Large == 0 {
			return nil, errors.New("want a --count and --large of 0 to 1000, and at least one photo")
		}
		self, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program: %w", err)
		}
		o.This = []string{self, "read-photos"}
		return photos.Measure(ctx, o)
	})
}

// readPhotos runs a child process of photos.
func readPhotos() *cobra.Command {
	return &cobra.Command{Use: "read-photos", Hidden: true, RunE: func(_ *cobra.Command, files []string) error { return probe.Run(files) }}
}
