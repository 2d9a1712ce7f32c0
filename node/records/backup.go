package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
)

// A page has some of a node's records of queries.
type page struct {
	_    struct{} `cbor:",toarray"`
	Uses []wire.UsageRecord
	Next []byte // the cursor of the next page; empty after the last
}

func (m *Manager) serveQueries(_ context.Context, cursor []byte) (p page, err error) {
	p.Uses, p.Next, err = m.store.Page(row.Queries, cursor, wire.MaxUsageRecords)
	return p, err
}

// Backup returns the part of a backup that has the records of queries of all members that respond
// now. It returns nil with PostgreSQL, which has a backup of its own. A member that is down must
// not prevent the backup of the registry, so it is only named. One that fails halfway fails the
// backup, whose label has already called it complete.
func (m *Manager) Backup(ctx context.Context) *backup.Records {
	if m.cfg.Database != nil {
		return nil
	}

	responses, missing := m.exchange(ctx, nil)
	ids := slices.Sorted(maps.Keys(responses))
	if m.store.Err() == nil {
		ids = append(ids, m.cfg.Node)
	} else {
		missing = append(missing, m.cfg.Node)
	}

	if len(missing) > 0 {
		m.cfg.Logger.Warn("a backup lacks the records of queries of some nodes", "nodes", missing)
	}

	return &backup.Records{
		MissingNodes: strings.Join(missing, ", "),
		Write: func(w io.Writer) error {
			for _, id := range ids {
				if err := m.writeQueries(ctx, id, cbor.NewEncoder(w)); err != nil {
					return fmt.Errorf("copying the records of queries of %s: %w", id, err)
				}
			}

			return nil
		},
	}
}

func (m *Manager) writeQueries(ctx context.Context, id string, to *cbor.Encoder) error {
	for cursor := []byte{}; ; {
		p, err := call(ctx, m, id, callQueries, (*Manager).serveQueries, cursor)
		if err == nil && len(p.Uses) > 0 {
			err = to.Encode(p.Uses)
		}

		if cursor = p.Next; err != nil || len(cursor) == 0 {
			return err
		}
	}
}

// Restore durably adds the records of a backup to the store of a stopped node. It uses Dir, Own,
// Logger, FS and Keys of cfg.
func Restore(cfg Config, from io.Reader) (err error) {
	store := local.Open(cfg.Files(), cfg.Dir, cfg.Logger)

	// a crash before the restore still leaves its gap
	defer func() {
		closeErr := errors.Join(store.Sync(), store.Close(store.Clean()))
		if err == nil {
			err = closeErr
		}
	}()

	for in := cbor.NewDecoder(from); err == nil; {
		var uses []wire.UsageRecord
		if err = in.Decode(&uses); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		if err := wire.ValidateUsageRecords(uses); err != nil {
			return err
		}

		// A store that survived has some of them, and they must not count twice towards its limit.
		uses = slices.DeleteFunc(uses, func(u wire.UsageRecord) bool { return store.Has(row.Queries, &u) })
		err = store.Write(row.Queries, uses, cfg.senderOf)
	}

	return err
}
