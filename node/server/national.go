package server

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// acceptEvery is the interval between attempts to accept the pinned list, which fail until the
	// cluster has a leader.
	acceptEvery = 100 * time.Millisecond
	// warnAfterAttempts is the number of attempts after which a failure is worth a warning.
	warnAfterAttempts = 100
)

// NationalFeature gives a registry without a national list the pinned one from the directory of the
// node or mirror, and then the later ones that lie beside it.
func (s *Server) NationalFeature(accept func(ctx context.Context, chain [][]byte) error) feature.Feature {
	var pinned *national.Document
	return feature.Feature{
		Open: func(*feature.Host) (err error) {
			if s.Source.View().National != nil || !s.Config.HasFile(config.NationalFile) {
				return feature.ErrOff
			}

			if pinned, err = readPinned(s.Config); err != nil { // other provinces can still supply the list
				s.Log.Warn("the national list in the directory is not used", "error", err)
				return feature.ErrOff
			}

			return nil
		},
		Run: func(ctx context.Context) error {
			for attempt := 1; s.Source.View().National == nil && ctx.Err() == nil; attempt++ {
				if err := accept(ctx, [][]byte{pinned.Raw}); err == nil {
					s.Log.Info("accepted the pinned national list", "file", s.Config.Path(config.NationalFile))
					break
				} else if attempt == warnAfterAttempts {
					s.Log.Warn("the pinned national list is not accepted yet", "error", err)
				}

				_ = delay.Sleep(ctx, acceptEvery) // the loop checks ctx
			}

			err := s.acceptLater(ctx, pinned, accept)
			if err != nil && ctx.Err() == nil { // other provinces can still supply the list
				s.Log.Warn("the national list in the directory is not used", "error", err)
			}

			<-ctx.Done()
			return nil
		},
	}
}

// acceptLater submits the lists in the directory that follow the pinned one, in order. A cluster
// that has lost its data needs them to find the provinces that hold what it had published.
func (s *Server) acceptLater(
	ctx context.Context,
	pinned *national.Document,
	accept func(context.Context, [][]byte) error,
) error {
	for sequence := pinned.Sequence + 1; s.Config.HasFile(config.LaterNationalFile(sequence)); sequence++ {
		raw, err := os.ReadFile(s.Config.Path(config.LaterNationalFile(sequence)))
		if err != nil {
			return err
		}

		if err := accept(ctx, [][]byte{raw}); err != nil {
			return err
		}
	}

	return nil
}

func readPinned(cfg *config.Config) (*national.Document, error) {
	path := cfg.Path(config.NationalFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	d, err := national.ReadTrusted(raw)
	if err == nil {
		err = d.CheckPinned(cfg.NationalPinDigest())
	}

	if err != nil {
		return nil, fmt.Errorf("%s is not the list that nationalPin names; install the bundle again: %w", path, err)
	}

	return d, nil
}

// CheckNational returns an error if the directory has another national list than the pinned one.
func CheckNational(cfg *config.Config) (err error) {
	if cfg.HasFile(config.NationalFile) {
		_, err = readPinned(cfg)
	}

	return err
}
