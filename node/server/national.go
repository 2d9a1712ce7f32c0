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
	// acceptRetryInterval is the interval between attempts to accept the pinned list, which fail
	// until the cluster has a leader.
	acceptRetryInterval = 100 * time.Millisecond
	// warnAfterAttempts is the number of attempts after which a failure is worth a warning.
	warnAfterAttempts = 100
)

// NationalListFeature seeds a registry that has no national list. It submits the pinned list from
// the directory of the node or mirror, and then any later lists in that directory.
func (s *Server) NationalListFeature(acceptLists func(ctx context.Context, chain [][]byte) error) feature.Feature {
	var pinnedList *national.Document
	return feature.Feature{
		Open: func(*feature.Host) (err error) {
			if s.RegistryReader.View().National != nil || !s.Config.HasFile(config.NationalFile) {
				return feature.ErrDisabled
			}

			if pinnedList, err = readPinnedList(s.Config); err != nil { // other provinces can still supply the list
				s.Log.Warn("ignoring the national list in the directory", "error", err)
				return feature.ErrDisabled
			}

			return nil
		},
		Run: func(ctx context.Context) error {
			for attempt := 1; s.RegistryReader.View().National == nil && ctx.Err() == nil; attempt++ {
				if err := acceptLists(ctx, [][]byte{pinnedList.Raw}); err == nil {
					s.Log.Info("accepted the pinned national list", "file", s.Config.Path(config.NationalFile))
					break
				} else if attempt == warnAfterAttempts {
					s.Log.Warn("the pinned national list has not been accepted yet", "error", err)
				}

				_ = delay.Sleep(ctx, acceptRetryInterval) // the loop checks ctx
			}

			err := s.acceptLaterLists(ctx, pinnedList, acceptLists)
			if err != nil && ctx.Err() == nil { // other provinces can still supply the list
				s.Log.Warn("ignoring the national list in the directory", "error", err)
			}

			<-ctx.Done()
			return nil
		},
	}
}

// acceptLaterLists submits the lists in the directory that follow the pinned one, in order. A
// cluster that has lost its data needs them to find the provinces that hold what it had published.
func (s *Server) acceptLaterLists(
	ctx context.Context,
	pinnedList *national.Document,
	acceptLists func(context.Context, [][]byte) error,
) error {
	for sequence := pinnedList.Sequence + 1; s.Config.HasFile(config.LaterNationalFile(sequence)); sequence++ {
		raw, err := os.ReadFile(s.Config.Path(config.LaterNationalFile(sequence)))
		if err != nil {
			return err
		}

		if err := acceptLists(ctx, [][]byte{raw}); err != nil {
			return err
		}
	}

	return nil
}

func readPinnedList(cfg *config.Config) (*national.Document, error) {
	path := cfg.Path(config.NationalFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	list, err := national.ReadTrusted(raw)
	if err == nil {
		err = list.CheckPinned(cfg.NationalPinDigest())
	}

	if err != nil {
		return nil, fmt.Errorf("%s is not the national list that nationalPin names; install the bundle again: %w",
			path, err)
	}

	return list, nil
}

// CheckNationalList returns an error if the national list in the directory is not the pinned one.
func CheckNationalList(cfg *config.Config) (err error) {
	if cfg.HasFile(config.NationalFile) {
		_, err = readPinnedList(cfg)
	}

	return err
}
