package coordinator_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/coordinator/overview"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	start  trust.Time     = 1_800_000_000
	own    trust.Province = "310000"
	second trust.Province = "320000"
	third  trust.Province = "330000"
)

// A scene is the registry of 上海. Unless a test changes it, all three members hold national list
// 2, and their heads are new.
type scene struct {
	*trusttest.World
	view    registry.View
	now     trust.Time
	doubt   string
	formats map[trust.Province]uint64
	config  overview.Config
}

func (s *scene) UnreliableReason(*registry.View) string                  { return s.doubt }
func (s *scene) FormatVersions(*registry.View) map[trust.Province]uint64 { return s.formats }

func newScene() *scene {
	s := &scene{World: trusttest.NewWorld(trusttest.Config{Time: start}), now: start}
	for _, code := range []trust.Province{own, second, third} {
		p := s.Admit(code)
		p.ListLifetime = 90 * trusttest.Day
		p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}})
	}

	s.NextNational(nil)
	n := s.NextNational(nil)
	s.view = registry.View{LocalProvince: own, National: n, Provinces: map[trust.Province]*registry.Province{}}
	for code, p := range s.Provinces {
		entry, _ := n.Province(code)
		d := p.NextList(nil)
		source := list.Source{Read: func() ([]byte, error) { return d.Raw, nil }, Cache: list.NewCache(1)}
		s.view.Provinces[code] = &registry.Province{
			Code:    code,
			Entry:   entry,
			IsLocal: code == own,
			Head:    p.NextHead(start, nil),
			List:    list.NewIndexed(source, d.Summary(), new(list.ComputeFindings(d, entry, n.Roots)), n.Roots),
		}
	}

	s.config.Node = s
	return s
}

func (s *scene) head(code trust.Province) *head.Head { return &s.view.Provinces[code].Head.Head }

// later moves the clock, and the heads of all but the frozen members.
func (s *scene) later(seconds trust.Time, frozen ...trust.Province) {
	s.now += seconds
	for code := range s.view.Provinces {
		if !slices.Contains(frozen, code) {
			s.head(code).Issued = s.now
		}
	}
}

// age makes the national list one of 180 days that was issued some days ago, with a CRL of crlIssuer.
func (s *scene) age(days trust.Time, crlIssuer []byte) {
	n := s.view.National
	n.Issued = s.now - days*trusttest.Day
	n.NextUpdate = n.Issued + 180*trusttest.Day
	n.RevokedCertificates = []national.RootCRL{{Issuer: crlIssuer, ThisUpdate: n.Issued}}
}

func TestWhatIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		level  api.Level
		want   string // kinds, each with its members
	}{
		"well":    {func(*scene) {}, api.LevelOK, ""},
		"behind":  {func(s *scene) { s.head(second).NationalList.Sequence-- }, api.LevelWarning, "older-list 320000"},
		"frozen":  {func(s *scene) { s.later(301, second) }, api.LevelUrgent, "stale 320000"},
		"rival":   {func(s *scene) { s.head(third).NationalList.Digest[0]++ }, api.LevelUrgent, "rival-list 330000"},
		"fork":    {func(s *scene) { s.view.IsContested = true }, api.LevelUrgent, "fork"},
		"no data": {func(s *scene) { delete(s.view.Provinces, third) }, api.LevelWarning, "no-data 330000"},
		"suspended, and so without new heads": {func(s *scene) {
			s.view.Provinces[third].Entry.Status = national.Suspended
			s.later(301, third)
		}, api.LevelNotice, "suspended 330000"},
		"withdrawn": {func(s *scene) {
			s.view.Provinces[third].Entry.Status = national.Withdrawn
			s.later(301, third)
		}, api.LevelOK, ""},
		"itself suspended": {func(s *scene) {
			s.view.Provinces[own].Entry.Status = national.Suspended
			s.later(301, second, third)
		}, api.LevelUnknown, "not-admitted, suspended 310000"},
		"itself cut off": {func(s *scene) { s.later(301, second, third) }, api.LevelUnknown, "disconnected"},
		"itself in doubt": {func(s *scene) {
			s.doubt = "no leader"
			s.later(301, second)
		}, api.LevelUnknown, "node"},
		"old build": {func(s *scene) {
			s.view.MaxFormatVersion = 2
			s.view.National.Policy.FormatVersion = 2
			s.formats = map[trust.Province]uint64{second: 1}
		}, api.LevelUrgent, "unfit-build 320000"},
		"list ends": {func(s *scene) { s.later(29 * trusttest.Day) }, api.LevelUrgent, "national-list"},
		"last third of the list": {func(s *scene) {
			s.age(120, nil)
		}, api.LevelNotice, "national-list"},
		"recent CRL": {func(s *scene) {
			s.age(30, s.view.National.Roots[0].RawSubject)
		}, api.LevelOK, ""},
		"old CRL": {func(s *scene) {
			s.age(31, s.view.National.Roots[0].RawSubject)
		}, api.LevelNotice, "root-crl"},
		"old CRL of a removed root": {func(s *scene) {
			s.age(119, []byte("another name"))
		}, api.LevelOK, ""},
		"emergency before a warning": {func(s *scene) {
			s.config.RecentWarnings = func() []api.ChangeWarning { return []api.ChangeWarning{{Province: second}} }
			s.config.PendingDrafts = func() []api.NationalDraft {
				return []api.NationalDraft{{Number: 3, Missing: 1, Emergency: true}}
			}
		}, api.LevelUrgent, "emergency, changes 320000"},
	} {
		s := newScene()
		c.change(s)
		state := s.config.BuildCountryOverview(registry.NewView(s.view), s.now)
		due := []string(nil)
		for _, d := range state.Due {
			for _, code := range d.Members {
				d.Kind += " " + string(code)
			}

			due = append(due, d.Kind)
			if strings.Contains(d.Title.ZH+d.Title.EN+d.Text.ZH+d.Text.EN, "%!") {
				t.Errorf("%s: a text is garbled: %+v", name, d)
			}
		}

		if got := strings.Join(due, ", "); got != c.want || state.Level != c.level {
			t.Errorf("%s: got %s with %q, want %s with %q", name, state.Level, got, c.level, c.want)
		}

		looksWell := c.level == api.LevelOK || c.level == api.LevelNotice
		if statesLimits := strings.Contains(state.Scope.EN, "cannot tell"); statesLimits != looksWell {
			t.Errorf("%s: scope = %q; want what the node cannot know: %v", name, state.Scope.EN, looksWell)
		}
	}
}
