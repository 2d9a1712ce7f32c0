package feed

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log is one province's status log in one snapshot.
type Log struct {
	province    *registry.Province
	standing    registry.Standing
	overdue     []string
	subjectKeys int // how many the trust list names; it never removes one
	// reported is a digest of the truncated events that a mirror has from its upstream, or 0.
	reported uint64
	leaves   leaves
	// onlyDoubts limits pages to the void events of subjects that are still in doubt, each with
	// the present state of its subject.
	onlyDoubts bool
}

// truncations identifies the truncated events, or is 0 if there are none. They precede all leaves,
// so a reader must start again when they change. That happens within an epoch too: by an upstream's
// report, and when the national list pins a compromised epoch.
func (l *Log) truncations() uint64 { return l.reported + l.province.TruncatedEventCount }

type leaves interface {
	leaf(index uint64) (*statuslog.Leaf, error)
	find(position uint64) (index uint64, _ *statuslog.Leaf, _ error) // the leaf is nil if the log lacks the position
	events(row) ([]statuslog.Entry, error)
	eachTruncated(skip uint64, f func(*statuslog.Entry) error) error // see state.EachTruncated
}

// Of returns a province's log, which is usable until r is closed or ctx is done. It refuses an
// incomplete log, which would make readers discard their revocations. Refusals: UnknownProvince,
// NotReady.
func Of(ctx context.Context, r *state.ReadTx, code trust.Province, now trust.Time) (*Log, error) {
	log, err := r.Log(ctx, code, now)
	if err != nil {
		return nil, err
	}

	l := &Log{
		province:    log.Province,
		standing:    log.Standing,
		overdue:     log.OverdueAuthorities(),
		subjectKeys: len(log.Province.List.SubjectKeyDigests()),
		leaves:      stored{r, log.Province, &log},
	}
	version, err := r.TruncatedVersion(code)
	if digest := version.ReportDigest(); len(digest) >= 8 {
		l.reported = binary.BigEndian.Uint64(digest) | 1
	}

	return l, err
}

type stored struct {
	r   *state.ReadTx
	p   *registry.Province
	log *registry.Log
}

func (s stored) leaf(index uint64) (*statuslog.Leaf, error) {
	raw, err := state.Leaves(s.r.Store(), s.p.Code, index, index+1, statuslog.MaxLeafBytes)
	if err != nil {
		return nil, err
	}

	if len(raw) == 0 {
		return nil, fmt.Errorf("reading leaf %d of %s: it is missing", index, s.p.Code)
	}

	leaf, err := statuslog.ReadLeaf(raw[0])
	return &leaf, err
}

func (s stored) find(position uint64) (uint64, *statuslog.Leaf, error) {
	return state.LeafAtPosition(s.r.Store(), s.p, position)
}

func (s stored) events(of row) ([]statuslog.Entry, error) {
	return s.log.Events(of.authority, of.kind, of.subject)
}

func (s stored) eachTruncated(skip uint64, f func(*statuslog.Entry) error) error {
	return state.EachTruncatedEvent(s.r.Store(), s.p, skip, f)
}
