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
	province           *registry.Province
	standing           registry.Standing
	overdueAuthorities []string
	subjectKeyCount    int // a trust list never removes a subject key
	// truncationReportDigest is a digest of the truncated events that a mirror has received from
	// its upstream, or 0.
	truncationReportDigest uint64
	leaves                 leafReader
	// onlyDoubts limits pages to the void events of subjects that are still in doubt, each with the
	// current state of its subject.
	onlyDoubts bool
}

// truncationID identifies the truncated events, or is 0 if there are none. They precede all leaves,
// so a reader must start again when they change. That happens within an epoch too: when an upstream
// reports them, and when the national list pins a compromised epoch.
func (l *Log) truncationID() uint64 { return l.truncationReportDigest + l.province.TruncatedEventCount }

// positiveID identifies the trust list if it has positive coverage, and is otherwise 0. A page names
// the authorities with positive coverage only if this value differs from the cursor's, because
// there may be thousands of them.
func (l *Log) positiveID() uint64 {
	if !l.province.List.HasPositiveCoverage() {
		return 0
	}

	return binary.BigEndian.Uint64(l.province.List.Digest[:]) | 1
}

type leafReader interface {
	leafAtIndex(index uint64) (*statuslog.Leaf, error)
	// leafAtPosition returns a nil leaf if the log does not have the position.
	leafAtPosition(position uint64) (index uint64, _ *statuslog.Leaf, _ error)
	events(historyKey) ([]statuslog.Entry, error)
	eachTruncatedEvent(skip uint64, f func(*statuslog.Entry) error) error // see state.EachTruncatedEvent
}

// OpenLog returns a province's log, which is usable until tx is closed or ctx is done. It refuses
// an incomplete log, which would make readers discard their revocations. Refusals: UnknownProvince,
// NotReady.
func OpenLog(ctx context.Context, tx *state.ReadTx, province trust.Province, now trust.Time) (*Log, error) {
	log, err := tx.Log(ctx, province, now)
	if err != nil {
		return nil, err
	}

	l := &Log{
		province:           log.Province,
		standing:           log.Standing,
		overdueAuthorities: log.OverdueAuthorities(),
		subjectKeyCount:    len(log.Province.List.SubjectKeyDigests()),
		leaves:             storedLog{tx, log.Province, &log},
	}
	version, err := tx.TruncatedEventsVersion(province)
	if digest := version.ReportDigest(); len(digest) >= 8 {
		l.truncationReportDigest = binary.BigEndian.Uint64(digest) | 1
	}

	return l, err
}

type storedLog struct {
	tx       *state.ReadTx
	province *registry.Province
	log      *registry.Log
}

func (s storedLog) leafAtIndex(index uint64) (*statuslog.Leaf, error) {
	raw, err := state.Leaves(s.tx.StoreReader(), s.province.Code, index, index+1, statuslog.MaxLeafBytes)
	if err != nil {
		return nil, err
	}

	if len(raw) == 0 {
		return nil, fmt.Errorf("reading leaf %d of %s: the leaf is missing", index, s.province.Code)
	}

	leaf, err := statuslog.ReadLeaf(raw[0])
	return &leaf, err
}

func (s storedLog) leafAtPosition(position uint64) (uint64, *statuslog.Leaf, error) {
	return state.LeafAtPosition(s.tx.StoreReader(), s.province, position)
}

func (s storedLog) events(key historyKey) ([]statuslog.Entry, error) {
	return s.log.Events(key.authority, key.kind, key.subject)
}

func (s storedLog) eachTruncatedEvent(skip uint64, f func(*statuslog.Entry) error) error {
	return state.EachTruncatedEvent(s.tx.StoreReader(), s.province, skip, f)
}
