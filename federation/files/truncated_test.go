package files

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// tenEventRegistry keeps the events of the last import, and refuses more than ten.
type tenEventRegistry struct {
	Registry
	events []statuslog.Entry
}

func (r *tenEventRegistry) ImportTruncatedEvents(_ context.Context, _ trust.Province, events []statuslog.Entry) error {
	if len(events) > 10 {
		return trust.Refuse(trust.TooLarge, "too many")
	}

	r.events = events
	return nil
}

func (r *tenEventRegistry) TruncatedEvents(trust.Province, uint64) ([]statuslog.Entry, error) {
	return r.events, nil
}

// reportFiles is a source that has the documents of reports.
type reportFiles map[string][]byte

func (s reportFiles) Fetch(_ context.Context, name string) ([]byte, error) { return s[name], nil }

func (reportFiles) String() string { return "reports" }

// A mirror's upstream sources each report the events that a new epoch has cut from a log, and the
// registry has room for ten. Whatever a hostile source reports, all events of the honest source are
// stored.
func TestALargeReportDoesNotKeepOutASmallOne(t *testing.T) {
	const (
		honest  = 0
		hostile = 1
		third   = 2
	)
	type offer struct {
		from, events int
		leaves       uint64 // that its log has beyond the registry's, and that the source withholds
	}
	for name, offers := range map[string][]offer{
		"an empty report follows the large one": {
			{from: hostile, events: 9},
			{from: hostile, events: 0, leaves: 1},
			{from: honest, events: 3},
		},
		"a third report is smaller than both": {
			{from: honest, events: 3},
			{from: hostile, events: 7},
			{from: third, events: 1},
		},
		"a third report is empty": {
			{from: hostile, events: 9},
			{from: honest, events: 3},
			{from: third, events: 0},
		},
		"two small reports of one source": {
			{from: honest, events: 5},
			{from: hostile, events: 4},
			{from: hostile, events: 4, leaves: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			stored := new(tenEventRegistry)
			f := new(Follower)
			f.cfg.Registry = stored
			for range 3 {
				f.upstreams = append(f.upstreams, &upstream{
					Follower:     f,
					source:       reportFiles{},
					fetchSlotsCh: make(chan struct{}, len(offers)),
				})
			}

			p := &provinceSync{Follower: f}
			province := &registry.Province{Entry: &national.Province{Epoch: 2}, Head: &head.Document{}}
			var want []statuslog.Entry
			for n, o := range offers {
				events := make([]statuslog.Entry, o.events)
				for i := range events {
					events[i] = statuslog.Entry{
						Authority: "police",
						Recorded:  trusttest.Day,
						Event: statuslog.Event{
							Kind:      statuslog.KindCredential,
							Subject:   trust.Subject{1, byte(n), byte(i)},
							Status:    statuslog.StatusRevoked,
							Effective: statuslog.MinEffectiveTime,
						},
					}
				}

				j := &syncJob{
					provinceSync:  p,
					upstream:      f.upstreams[o.from],
					manifestEntry: &manifestEntry{head: &head.Document{}},
				}
				j.head.Log.Size = o.leaves
				for _, document := range mirrorfile.MarshalTruncatedEvents(events) {
					digest := trust.Digest(sm3.Sum(document))
					j.TruncatedDocuments = append(j.TruncatedDocuments, digest)
					source := j.upstream.source.(reportFiles)
					source[mirrorfile.DocumentName(digest)] = mirrorfile.MarshalDocument(document)
				}

				err := j.importTruncatedEvents(t.Context(), province)
				if err != nil && (o.from != hostile || refusalCode(err) != trust.TooLarge) {
					t.Fatalf("offer %d: importTruncatedEvents() = %v", n, err)
				}

				if o.from == honest {
					want = events
				}
			}

			for _, e := range want {
				if !slices.ContainsFunc(stored.events, func(s statuslog.Entry) bool { return s.Subject == e.Subject }) {
					t.Fatalf("the registry has %d events, and is missing one of the honest source", len(stored.events))
				}
			}
		})
	}
}

func TestLongEventsMakeALargeReport(t *testing.T) {
	long := []statuslog.Entry{{Authority: strings.Repeat("A", statuslog.MaxAuthorityBytes)}}
	ordinary := slices.Repeat([]statuslog.Entry{{Authority: "police"}}, 3)
	if got, ordinaryBytes := estimateEventBytes(long), estimateEventBytes(ordinary); got <= ordinaryBytes {
		t.Errorf("estimateEventBytes() = %d for one long event, want more than the %d of three ordinary ones",
			got, ordinaryBytes)
	}
}
