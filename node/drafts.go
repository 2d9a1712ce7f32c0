package node

import (
	"path/filepath"

	"github.com/hutong-project/hutong/node/coordinator/drafts"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// draftsDir is the subdirectory of the data directory for the drafts of the national list.
const draftsDir = "drafts"

// draftsFeature opens s.drafts.
func (s *startup) draftsFeature() feature.Feature {
	return feature.Feature{
		Step: "opening the drafts of the national list",
		Open: func(h *feature.Host) error {
			return s.drafts.Open(drafts.Config{
				Dir: filepath.Join(s.cfg.DataDir, draftsDir), Adopt: h.Registry.AdoptNational, Log: h.Log.With("part", "drafts"),
				InForce: func() *national.Document { return h.Source.View().National },
			})
		},
		Routes: s.drafts.Routes,
		Run:    s.drafts.Run,
	}
}
