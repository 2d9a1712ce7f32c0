package coordinator_test

import (
	"fmt"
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
	start    trust.Time     = 1_800_000_000
	shanghai trust.Province = "310000"
	jiangsu  trust.Province = "320000"
	zhejiang trust.Province = "330000"
)

// A scene is the registry of 上海. Unless a test changes it, all three members hold national list
// 2, and their heads are new.
type scene struct {
	*trusttest.World
	view             registry.View
	now              trust.Time
	unreliableReason string
	formats          map[trust.Province]uint64
	config           overview.Config
}

func (s *scene) UnreliableReason(*registry.View) string                  { return s.unreliableReason }
func (s *scene) FormatVersions(*registry.View) map[trust.Province]uint64 { return s.formats }

func newScene() *scene {
	s := &scene{World: trusttest.NewWorld(trusttest.Config{Time: start}), now: start}
	for _, code := range []trust.Province{shanghai, jiangsu, zhejiang} {
		p := s.Admit(code)
		p.ListLifetime = 90 * trusttest.Day
		p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}})
	}

	s.NextNational(nil)
	n := s.NextNational(nil)
	s.view = registry.View{LocalProvince: shanghai, National: n, Provinces: map[trust.Province]*registry.Province{}}
	for code, p := range s.Provinces {
		entry, _ := n.Province(code)
		d := p.NextList(nil)
		source := list.Source{Read: func() ([]byte, error) { return d.Raw, nil }, Cache: list.NewCache(1)}
		s.view.Provinces[code] = &registry.Province{
			Code:    code,
			Entry:   entry,
			IsLocal: code == shanghai,
			Head:    p.NextHead(start, nil),
			List:    list.NewIndexed(source, d.Summary(), new(list.ComputeFindings(d, entry, n.Roots)), n.Roots),
		}
	}

	s.config.Node = s
	return s
}

func (s *scene) headOf(code trust.Province) *head.Head { return &s.view.Provinces[code].Head.Head }

// advanceExceptHeadsOf moves the clock, and the heads of all but the frozen members.
func (s *scene) advanceExceptHeadsOf(seconds trust.Time, frozen ...trust.Province) {
	s.now += seconds
	for code := range s.view.Provinces {
		if !slices.Contains(frozen, code) {
			s.headOf(code).Issued = s.now
		}
	}
}

// ageNationalList makes the national list one of 180 days that was issued some days ago, with a CRL of crlIssuer.
func (s *scene) ageNationalList(days trust.Time, crlIssuer []byte) {
	n := s.view.National
	n.Issued = s.now - days*trusttest.Day
	n.NextUpdate = n.Issued + 180*trusttest.Day
	n.RevokedCertificates = []national.RootCRL{{Issuer: crlIssuer, ThisUpdate: n.Issued}}
}

// setReceptions makes Jiangsu and Zhejiang both report reception.
func (s *scene) setReceptions(reception overview.Reception) {
	s.config.Receptions = func(*registry.View) map[trust.Province]overview.Reception {
		return map[trust.Province]overview.Reception{jiangsu: reception, zhejiang: reception}
	}
}

// Each case changes Shanghai's view of three healthy provinces, and checks the level and the to-do items
// of the country overview. A head is stale after 300 seconds. ageNationalList takes the age in days of a
// list that lasts 180, and the issuer of an equally old CRL in it.
func TestWhatIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		level  api.Level
		want   string // kinds, each with its members
	}{
		"well": {func(*scene) {}, api.LevelOK, ""},
		"behind": {
			func(s *scene) { s.headOf(jiangsu).NationalList.Sequence-- },
			api.LevelWarning,
			"older-list 320000",
		},
		"frozen": {func(s *scene) { s.advanceExceptHeadsOf(301, jiangsu) }, api.LevelUrgent, "stale 320000"},
		"rival": {
			func(s *scene) { s.headOf(zhejiang).NationalList.Digest[0]++ },
			api.LevelUrgent,
			"rival-list 330000",
		},
		"fork":    {func(s *scene) { s.view.IsContested = true }, api.LevelUrgent, "fork"},
		"no data": {func(s *scene) { delete(s.view.Provinces, zhejiang) }, api.LevelWarning, "no-data 330000"},
		"suspended, and so without new heads": {func(s *scene) {
			s.view.Provinces[zhejiang].Entry.Status = national.Suspended
			s.advanceExceptHeadsOf(301, zhejiang)
		}, api.LevelNotice, "suspended 330000"},
		"withdrawn": {func(s *scene) {
			s.view.Provinces[zhejiang].Entry.Status = national.Withdrawn
			s.advanceExceptHeadsOf(301, zhejiang)
		}, api.LevelOK, ""},
		"itself suspended": {func(s *scene) {
			s.view.Provinces[shanghai].Entry.Status = national.Suspended
			s.advanceExceptHeadsOf(301, jiangsu, zhejiang)
		}, api.LevelUnknown, "not-admitted, suspended 310000"},
		"itself cut off": {
			func(s *scene) { s.advanceExceptHeadsOf(301, jiangsu, zhejiang) },
			api.LevelUnknown,
			"disconnected",
		},
		"itself in doubt": {func(s *scene) {
			s.unreliableReason = "no leader"
			s.advanceExceptHeadsOf(301, jiangsu)
		}, api.LevelUnknown, "node"},
		"old build": {func(s *scene) {
			s.view.MaxFormatVersion = 2
			s.view.National.Policy.FormatVersion = 2
			s.formats = map[trust.Province]uint64{jiangsu: 1}
		}, api.LevelUrgent, "unfit-build 320000"},
		"one summary lacks a province": {func(s *scene) {
			s.setReceptions(overview.Reception{Missing: []trust.Province{shanghai}})
		}, api.LevelOK, ""},
		"successive summaries lack a province": {func(s *scene) {
			s.setReceptions(overview.Reception{Missing: []trust.Province{shanghai}, IsPersistent: true})
		}, api.LevelNotice, "not-receiving 320000 330000"},
		"list ends": {func(s *scene) { s.advanceExceptHeadsOf(29 * trusttest.Day) }, api.LevelUrgent, "national-list"},
		"last third of the list": {func(s *scene) {
			s.ageNationalList(120, nil)
		}, api.LevelNotice, "national-list"},
		"recent CRL": {func(s *scene) {
			s.ageNationalList(30, s.view.National.Roots[0].RawSubject)
		}, api.LevelOK, ""},
		"old CRL": {func(s *scene) {
			s.ageNationalList(31, s.view.National.Roots[0].RawSubject)
		}, api.LevelNotice, "root-crl"},
		"old CRL of a removed root": {func(s *scene) {
			s.ageNationalList(119, []byte("another name"))
		}, api.LevelOK, ""},
		"emergency before a warning": {func(s *scene) {
			s.config.RecentWarnings = func() []api.ChangeWarning { return []api.ChangeWarning{{Province: jiangsu}} }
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

		if got := strings.Join(due, ", "); got != c.want {
			t.Errorf("%s: due = %q, want %q", name, got, c.want)
		}

		if state.Level != c.level {
			t.Errorf("%s: level = %s, want %s", name, state.Level, c.level)
		}
	}
}

// Jiangsu has reported twice that it does not receive Zhejiang, and Zhejiang has not reported.
func newSceneWithReports() *scene {
	s := newScene()
	s.config.Receptions = func(*registry.View) map[trust.Province]overview.Reception {
		return map[trust.Province]overview.Reception{
			shanghai: {ReceivesAll: true, ReportedAt: (start - 10).Std()},
			jiangsu:  {Missing: []trust.Province{zhejiang}, IsPersistent: true, ReportedAt: (start - 600).Std()},
		}
	}

	return s
}

func TestReceivesColumn(t *testing.T) {
	for _, c := range []struct {
		name                string
		change              func(*scene)
		wantRows, wantScope string
	}{
		{
			name:      "a node",
			change:    func(*scene) {},
			wantRows:  "all [] ok, incomplete [330000] notice, unknown [] ok",
			wantScope: "The oldest report arrived at 15:50 Beijing time.",
		},
		{
			name:      "a mirror",
			change:    func(s *scene) { s.config.Receptions = nil },
			wantRows:  "unknown [] ok, unknown [] ok, unknown [] ok",
			wantScope: "no recent report",
		},
		{
			name:     "a node whose own data is unreliable",
			change:   func(s *scene) { s.unreliableReason = "no leader" },
			wantRows: "unknown [] unknown, unknown [] unknown, unknown [] unknown",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSceneWithReports()
			c.change(s)
			country := s.config.BuildCountryOverview(registry.NewView(s.view), s.now)
			var rows []string
			for _, m := range country.Members {
				rows = append(rows, fmt.Sprint(m.Receives, " ", m.Missing, " ", m.Level))
			}

			if got := strings.Join(rows, ", "); got != c.wantRows {
				t.Errorf("rows = %q, want %q", got, c.wantRows)
			}

			if got := country.Scope.EN; !strings.Contains(got, c.wantScope) || (got == "") != (c.wantScope == "") {
				t.Errorf("scope = %q, want %q", got, c.wantScope)
			}
		})
	}
}
