package soak

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/statuslog"
)

func TestResults(t *testing.T) {
	const good, revoked = statuslog.StatusValid, statuslog.StatusRevoked
	for name, c := range map[string]struct {
		held
		from member
		want string
	}{
		"valid":      {held{expires: 9, status: good, next: good}, member{}, "[valid]"},
		"expired":    {held{expires: 4, status: good, next: good}, member{}, "[invalid]"},
		"forged":     {held{expires: 9, status: good, next: good, forged: true}, member{}, "[invalid]"},
		"spreading":  {held{expires: 9, status: good, next: revoked}, member{}, "[valid invalid]"},
		"revoked":    {held{expires: 9, status: revoked, next: revoked}, member{}, "[invalid]"},
		"six days":   {held{expires: 9, status: good, next: good}, member{lostOn: 14}, "[valid]"},
		"eight days": {held{expires: 9, status: good, next: good}, member{lostOn: 12}, "[indeterminate]"},
		"recovering": {held{expires: 9, status: revoked, next: revoked}, member{recovering: true}, "[indeterminate invalid]"},
	} {
		c.held.from = &c.from
		if got := fmt.Sprint(slices.Compact(c.results(20, 5))); got != c.want {
			t.Errorf("results(%s) = %s, want %s", name, got, c.want)
		}
	}
}

func TestWorking(t *testing.T) {
	for today, mark := range "www..wwwww..wwwww..wwwww.........wwwww..w" {
		if got := working(today); got != (mark == 'w') {
			t.Errorf("working(%d) = %t", today, got)
		}
	}
}

func TestGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		goroutines func(today int) int
		fails      bool
	}{
		"warming up": {func(today int) int { return min(today, 90) }, false},
		"one peak":   {func(today int) int { return today / 363 * 1000 }, false},
		"leak":       {func(today int) int { return today / 5 }, true},
	} {
		r := new(Report)
		for today := range 364 {
			values := make([]int, len(gauges))
			values[0] = c.goroutines(today)
			r.samples[today/91] = append(r.samples[today/91], values)
		}
		if r.finish(0); (r.Err() != nil) != c.fails {
			t.Errorf("Err(%s) = %v, want an error: %t", name, r.Err(), c.fails)
		}
	}
}
