package mirrorfiles

import (
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// NewStore adapts the registry of a node or a mirror for use by a publisher.
func NewStore(source *state.ViewSource) files.Store { return store{source} }

type store struct{ *state.ViewSource }

func (s store) View() *registry.View {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.PublishedView()
}

func (s store) TruncatedVersion(province trust.Province) (any, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.TruncatedEventsVersion(province)
}
