package files

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// lastImport keeps the events of the last import.
type lastImport struct {
	TruncationImporter
	events []statuslog.Entry
}

func (l *lastImport) ImportTruncated(_ context.Context, _ trust.Province, events []statuslog.Entry) error {
	l.events = events
	return nil
}

// A source must not keep out a small report by sending a large one, and then an empty one for a log that it withholds.
func TestAnEarlierReportCountsAsLarge(t *testing.T) {
	events := make([]statuslog.Entry, 4)
	for i := range events {
		events[i] = statuslog.Entry{Authority: "police", Recorded: trusttest.Day, Event: statuslog.Event{
			Kind: statuslog.KindCredential, Subject: trust.Subject{byte(i + 1)}, Status: statuslog.StatusRevoked, Effective: statuslog.FirstEffective,
		}}
	}
	honest, hostile := new(upstream), new(upstream)
	reports := map[*upstream]truncationReport{
		honest:  {documents: delta.MarshalTruncated(events[:1])},
		hostile: {earlier: delta.MarshalTruncated(events[1:])},
	}
	j, got := &job{province: &province{Follower: &Follower{upstreams: []*upstream{honest, hostile}}}}, new(lastImport)
	if err := j.importUnion(t.Context(), got, reports, reports[honest].size()); err != nil || len(got.events) != 1 {
		t.Errorf("importUnion() = %v with %d events, want the one of the honest source", err, len(got.events))
	}
}
