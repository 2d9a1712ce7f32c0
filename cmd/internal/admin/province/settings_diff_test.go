package province

import (
	"slices"
	"testing"
)

func TestDiffSettings(t *testing.T) {
	for name, c := range map[string]struct {
		oldYAML, newYAML string
		want             []string
	}{
		"a hotel gains an operation that a hall already has": {
			"rights: [{authority: hall, operations: [info, copy]}, {authority: hotel, operations: [info]}]",
			"rights: [{authority: hall, operations: [info, copy]}, {authority: hotel, operations: [info, copy]}]",
			[]string{
				"- rights: - {authority: hotel, operations: [info]}",
				"+ rights: - {authority: hotel, operations: [info, copy]}",
			},
		},
		"two offices join a list": {
			"rights: [{authorities: [a, b], operations: [copy]}]",
			"rights: [{authorities: [a, c, b, d], operations: [copy]}]",
			[]string{"+ rights: - {operations: [copy]} authorities: c, d"},
		},
		"a list of offices gains an operation": {
			"rights: [{authorities: [a, b], operations: [copy]}]",
			"rights: [{authorities: [a, b], operations: [copy, original]}]",
			[]string{
				"- rights: - {operations: [copy]} authorities: a, b",
				"+ rights: - {operations: [copy, original]} authorities: a, b",
			},
		},
		"an empty section turns a feature on": {"", "api: {sharing: {}}", []string{"+ api: sharing: {}"}},
	} {
		if got := diffSettings(c.oldYAML, c.newYAML); !slices.Equal(got, c.want) {
			t.Errorf("%s: diffSettings() = %q, want %q", name, got, c.want)
		}
	}
}
