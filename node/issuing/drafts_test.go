package issuing

import (
	"net/url"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Each URL query is either refused, or parsed into an event that may be an affirmation, correct an
// earlier event, or have an expiry date.
func TestParseDraftQuery(t *testing.T) {
	type outcome struct{ refused, affirms, corrects, expires bool }
	for query, want := range map[string]outcome{
		"status=revoked":                                   {},
		"status=valid&corrects=7":                          {corrects: true},
		"status=valid&kind=affirmation":                    {affirms: true},
		"status=valid&kind=affirmation&expires=2040-01-01": {affirms: true, expires: true},
		"":                                           {refused: true},
		"status=valid&corrects=last":                 {refused: true},
		"status=valid&expires=2040-01-01":            {refused: true},
		"status=valid&many=true":                     {refused: true},
		"status=revoked&many=yes":                    {refused: true},
		"status=revoked&many=true":                   {},
		"status=revoked&kind=affirmation":            {refused: true},
		"status=valid&kind=affirmation&corrects=7":   {refused: true},
		"status=valid&kind=affirmation&expires=soon": {refused: true},
	} {
		e, terms, err := parseDraftQuery(trusttest.Must(url.ParseQuery(query)))
		got := outcome{refused: err != nil}
		if err == nil {
			got.affirms = e.Kind == statuslog.KindAffirmation
			got.corrects = e.Corrects != nil
			got.expires = !terms.ExpiresAt.IsZero()
		}

		if got != want {
			t.Errorf("parseDraftQuery(%q) = %+v (%v), want %+v", query, got, err, want)
		}
	}
}

// Each range is one signed revision of a file. A final event against any of them decides the file's
// status, or else a suspension, or else the file's affirmation.
func TestDecidingEventOfAFile(t *testing.T) {
	rangeWithStatus := func(status statuslog.Status) statement.Range {
		entry := &statuslog.Entry{Event: statuslog.Event{Status: status}}
		return statement.Range{FileState: statuslog.State{Status: status, IsFinal: status.IsFinal(), Entry: entry}}
	}

	valid := rangeWithStatus(statuslog.StatusValid)
	suspended := rangeWithStatus(statuslog.StatusSuspended)
	revoked := rangeWithStatus(statuslog.StatusRevoked)
	affirmation := new(statuslog.Entry)
	for name, c := range map[string]struct {
		ranges []statement.Range
		want   *statuslog.Entry
	}{
		"nothing adverse": {[]statement.Range{{}, valid}, affirmation},
		"suspended":       {[]statement.Range{suspended, valid}, suspended.FileState.Entry},
		"final":           {[]statement.Range{suspended, revoked, suspended}, revoked.FileState.Entry},
	} {
		f := fileHistory{ranges: c.ranges, effectiveAffirmation: affirmation}
		if got := f.decidingEntry(); got != c.want {
			t.Errorf("%s: decidingEntry() = %+v, want %+v", name, got, c.want)
		}
	}
}
