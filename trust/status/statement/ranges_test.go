package statement_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestParseRanges(t *testing.T) {
	first := statement.FormatRange(trust.Digest{0xab})
	second := statement.FormatRange(trust.Digest{2})
	for name, c := range map[string]struct {
		text string
		want []trust.Digest // nil: an error
	}{
		"upper case":     {strings.ToUpper(first), []trust.Digest{{0xab}}},
		"several":        {first + " " + second + ", " + first, []trust.Digest{{0xab}, {2}}},
		"empty":          {" ", nil},
		"missing prefix": {first + " " + trust.Digest{2}.String(), nil},
		"truncated":      {first[:60], nil},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := statement.ParseRanges(c.text)
			if !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
				t.Errorf("ParseRanges(%q) = %v, %v, want %v", c.text, got, err, c.want)
			}
		})
	}
}

func FuzzParseRanges(f *testing.F) {
	f.Add(statement.FormatRange(trust.Digest{1}))
	f.Fuzz(func(t *testing.T, text string) {
		digests, _ := statement.ParseRanges(text)
		for _, digest := range digests {
			if !strings.Contains(strings.ToLower(text), statement.FormatRange(digest)) {
				t.Errorf("ParseRanges(%q) returns %s, which is not in the text", text, digest)
			}
		}
	})
}

// An officer who gives a file an adverse status is warned if the file is not linked to a licence,
// because other copies are then unaffected. Cancelling a linked file warns that all copies are
// affected.
func TestOtherCopiesWarnings(t *testing.T) {
	linked := &statement.Terms{Licence: new(subjectOf("1"))}
	for name, c := range map[string]struct {
		terms  *statement.Terms // of the second revision
		status statuslog.Status
		want   []string
	}{
		"never affirmed":       {nil, statuslog.StatusRevoked, []string{statement.WarnNeverAffirmed}},
		"not linked":           {&statement.Terms{}, statuslog.StatusSuspended, []string{statement.WarnOnlyThisFile}},
		"linked":               {linked, statuslog.StatusRevoked, nil},
		"linked and cancelled": {linked, statuslog.StatusCancelled, []string{statement.WarnAllCopies}},
		"superseded":           {&statement.Terms{}, statuslog.StatusSuperseded, nil},
		"reinstated":           {&statement.Terms{}, statuslog.StatusValid, nil},
	} {
		t.Run(name, func(t *testing.T) {
			got := statement.OtherCopiesWarnings([]statement.Range{{}, {AffirmedTerms: c.terms}}, c.status)
			if !slices.Equal(got, c.want) {
				t.Errorf("OtherCopiesWarnings() = %q, want %q", got, c.want)
			}
		})
	}
}

func TestRangeSeparators(t *testing.T) {
	want := []trust.Digest{{1}, {2}}
	for _, separator := range []string{" ", "\n", ",", ";"} {
		text := statement.FormatRange(want[0]) + separator + statement.FormatRange(want[1])
		if got, err := statement.ParseRanges(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("ParseRanges(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
}

func TestCheckRangesKnown(t *testing.T) {
	for name, test := range map[string]struct {
		signedRange statement.Range
		want        error
	}{
		"no history":     {statement.Range{}, statement.ErrUnknownRange},
		"only affirmed":  {affirmedRange(""), nil},
		"only suspended": {rangeWithStatus(statuslog.StatusSuspended, 0), nil},
	} {
		if err := statement.CheckRangesKnown([]statement.Range{test.signedRange}); !errors.Is(err, test.want) {
			t.Errorf("%s: CheckRangesKnown() = %v, want %v", name, err, test.want)
		}
	}
}
