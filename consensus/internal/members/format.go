package members

import (
	"cmp"
	"context"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// callFormat asks for the newest format version that the called node reads.
	callFormat = "format"

	formatPollInterval = 10 * time.Second
)

func (m *Monitor) localFormatVersion() uint64 {
	return uint64(cmp.Or(m.cfg.MaxFormatVersion, national.NewestFormatVersion))
}

// PollFormatVersions keeps the result of FormatVersions up to date until ctx is done.
func (m *Monitor) PollFormatVersions(ctx context.Context) error {
	for {
		versionsByID := transport.Poll(ctx, replica.ServerIDs(m.replica.Servers()), m.fetchFormatVersion)
		m.formatVersionsByID.Store(&versionsByID)
		if !m.replica.Supervisor().Sleep(ctx, formatPollInterval) {
			return nil
		}
	}
}

func (m *Monitor) fetchFormatVersion(ctx context.Context, id string) (uint64, error) {
	if id == m.cfg.NodeID {
		return m.localFormatVersion(), nil
	}

	return transport.Invoke[uint64](ctx, m.replica.Endpoint(), id, callFormat, transport.Empty{})
}

// FormatVersions returns the newest format version that each of the other members reads, including
// non-voters. The version is 0 for a member that did not respond to the last poll. FormatVersions
// answers from memory.
func (m *Monitor) FormatVersions() (versions []uint64) {
	var versionsByID map[string]uint64
	if polled := m.formatVersionsByID.Load(); polled != nil {
		versionsByID = *polled
	}

	for _, id := range replica.ServerIDs(m.replica.Servers()) {
		if id != m.cfg.NodeID {
			versions = append(versions, versionsByID[id])
		}
	}

	return versions
}
