package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// storedLog implements compaction.Log over the database.
type storedLog struct {
	r      store.Reader
	db     logStore
	size   uint64               // including staged leaves
	before *compaction.Document // the statement that started the generation, or nil. Its dropped events may still be stored
	stop   func() error         // polled during scans; an error aborts them
}

// StoredLog returns a province's log. v must be the database view that p belongs to.
func StoredLog(v store.Reader, p *registry.Province) compaction.Log {
	return &storedLog{r: v, db: logStore{p.Code, p.Log.Generation}, size: p.Log.Size, before: p.Compaction, stop: func() error { return nil }}
}

func (s *storedLog) Marks(f func(index uint64, m statuslog.LeafMeta, verified bool) error) error {
	index := uint64(0)
	return scan(s.r, s.db.markKey(0), s.db.markKey(s.size), func(_ []byte, k *mark) error {
		if err := s.stop(); err != nil {
			return err
		}
		index++
		return f(index-1, k.meta(), k.Verified)
	})
}

func (s *storedLog) Leaves(from, to uint64, f func(index uint64, raw []byte) error) error {
	index := from
	return EachLeaf(s.r, s.db.code, s.db.generation, from, min(to, s.size), func(raw []byte) error {
		if err := s.stop(); err != nil {
			return err
		}
		index++
		return f(index-1, raw)
	})
}

func (s *storedLog) Events(authority string, kind statuslog.Kind, subject trust.Subject) (entries []statuslog.Entry, err error) {
	lower, upper := store.AuthorityEvents(s.db.code, uint8(kind), subject, authority)
	err = s.r.Scan(lower, upper, func(key, _ []byte) error {
		e, ok, err := readEvent(s.r, s.db.code, key, func(position uint64) bool { return dropped(s.before, position) })
		if ok && e.Subject == subject && e.Authority == authority {
			entries = append(entries, e)
		}
		return err
	})
	return entries, err
}
