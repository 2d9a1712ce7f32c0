package node

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/coordinator/overview"
	"github.com/hutong-project/hutong/node/server/feature"
)

// overviewFeature joins the state of the country with the features that know parts of it.
func (s *startup) overviewFeature() feature.Feature {
	return overview.Feature(overview.Config{
		Node:     func() overview.Node { return s.operate },
		Drafts:   func() []api.NationalDraft { return s.drafts.Waiting().Drafts },
		Warnings: s.changes.Recent,
	})
}
