package mirrorfiles

import (
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Store returns the registry of a node or a mirror as a publisher reads it.
func Store(source *state.Source) files.Store { return store{source} }

type store struct{ *state.Source }

func (s store) View() *registry.View {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.PublishedView()
}

func (s store) TruncatedVersion(p trust.Province) (any, error) {
	tx := s.ReadTx()
	defer tx.Close()
	return tx.TruncatedVersion(p)
}
