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

// A queryRecordPage is one page of a node's query records.
type queryRecordPage struct {
	_          struct{} `cbor:",toarray"`
	Records    []wire.UsageRecord
	NextCursor []byte // empty on the last page
}

func (m *Manager) serveQueryRecordPage(_ context.Context, cursor []byte) (page queryRecordPage, err error) {
	page.Records, page.NextCursor, err = m.store.ReadPage(row.KindQuery, 0, cursor)
	return page, err
}

// Backup returns the part of a backup that contains the query records of all members that are
// currently responding. It returns nil if PostgreSQL is used, because PostgreSQL is backed up
// separately. A member that is down must not prevent the registry from being backed up, so it is
// only listed as missing. A member that fails partway through fails the backup, because the
// backup's label has already declared it complete.
func (m *Manager) Backup(ctx context.Context) *backup.UsageRecords {
	if m.cfg.Database != nil {
		return nil
	}

	responses, missingNodes := m.exchangeWithMembers(ctx, nil)
	nodeIDs := slices.Sorted(maps.Keys(responses))
	if m.store.Err() == nil {
		nodeIDs = append(nodeIDs, m.cfg.NodeID)
	} else {
		missingNodes = append(missingNodes, m.cfg.NodeID)
	}

	if len(missingNodes) > 0 {
		m.cfg.Logger.Warn("the backup is missing the query records of some nodes", "nodes", missingNodes)
	}

	return &backup.UsageRecords{
		MissingNodeIDs: strings.Join(missingNodes, ", "),
		Write: func(w io.Writer) error {
			for _, id := range nodeIDs {
				if err := m.exportQueryRecords(ctx, id, cbor.NewEncoder(w)); err != nil {
					return fmt.Errorf("copying the query records of %s: %w", id, err)
				}
			}

			return nil
		},
	}
}

func (m *Manager) exportQueryRecords(ctx context.Context, nodeID string, encoder *cbor.Encoder) error {
	for cursor := []byte{}; ; {
		page, err := callMember(ctx, m, nodeID, callQueryRecordPage, (*Manager).serveQueryRecordPage, cursor)
		if err == nil && len(page.Records) > 0 {
			err = encoder.Encode(page.Records)
		}

		if cursor = page.NextCursor; err != nil || len(cursor) == 0 {
			return err
		}
	}
}

// Restore durably adds the records in a backup to the store of a stopped node. It uses only the
// Dir, LocalProvince, Logger, FS and OpenStorageKeys fields of cfg.
func Restore(cfg Config, r io.Reader) (err error) {
	store := local.Open(cfg.FileStorage(), cfg.Dir, cfg.Logger)

	// A crash that happened before the restore must still be reported as a gap.
	defer func() {
		syncErr := store.Sync()
		closeErr := store.Close(store.WasClosedCleanly() && syncErr == nil)
		if err == nil {
			err = errors.Join(syncErr, closeErr)
		}
	}()

	// The member that holds this store's copies does not have the restored records.
	err = store.SaveMetadata(copyProgressKey, copyProgress{})
	for decoder := cbor.NewDecoder(r); err == nil; {
		var records []wire.UsageRecord
		if err = decoder.Decode(&records); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		if err := wire.ValidateUsageRecords(records); err != nil {
			return err
		}

		// A store that survived already has some of these records, and they must not count twice
		// towards its limit.
		records = slices.DeleteFunc(records, func(u wire.UsageRecord) bool { return store.Has(row.KindQuery, &u) })
		err = store.Write(row.KindQuery, records, cfg.senderOf)
	}

	return err
}
