package changes

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// lastEntries is the number of each member's entries in the response for all members.
const lastEntries = 3

// tagSeed is random, so a member cannot choose a change that keeps the entity tag.
var tagSeed = maphash.MakeSeed()

func (w *Watcher) routes(*route.Shared) []route.Route {
	return []route.Route{{
		Pattern:  "GET /v1/country/changes",
		Policy:   route.Anyone,
		Audit:    route.AuditLookup,
		Class:    route.OtherEndpoint,
		Handle:   w.serve,
		ZH:       "各成员信任清单的变更及可疑之处",
		EN:       "What the members have changed in their trust lists, and what looks wrong",
		URLQuery: "province",
		Header:   "If-None-Match",
		Out:      api.CountryChanges{},
	}}
}

func (w *Watcher) serve(c *route.Call) error {
	v := w.source.View()
	if v.National == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	var only trust.Province
	if text := c.R.URL.Query().Get("province"); text != "" {
		var err error
		if only, err = trust.ParseProvince(text); err != nil {
			return route.Malformed("province", err)
		}

		if _, _, err := v.Member(only); err != nil {
			return err
		}
	}

	body, err := strictjson.Marshal(w.report(v, only))
	if err != nil {
		return err
	}

	// The console asks every 10 s for a body that can have megabytes and rarely changes. It is the
	// same for everybody, so a browser may store it even if it has a session.
	c.W.Header().Set("Cache-Control", "private, no-cache")
	if c.NotModified(strconv.FormatUint(maphash.Bytes(tagSeed, body), 16)) {
		return nil
	}

	return c.Write(route.JSONType, body)
}

// report describes one member, or all if only is empty.
func (w *Watcher) report(v *registry.View, only trust.Province) api.CountryChanges {
	out := api.CountryChanges{Warnings: w.warnings(v, only), History: []api.HistoryEntry{}}
	for _, p := range members(v, only) {
		r := w.record(p.Code)
		entries := r.History
		if only == "" {
			entries = entries[max(0, len(entries)-lastEntries):]
		} else {
			out.Dropped = r.Dropped
		}

		for _, e := range slices.Backward(entries) {
			if only == "" {
				e = brief(e)
			}

			e.Name = nameOf(p)
			out.History = append(out.History, e)
		}

		if r.lacksList(p) || (r.Log.backlog && r.Log.lacksLeaves(p)) {
			out.Behind = append(out.Behind, p.Code)
		}
	}

	if only == "" {
		slices.SortStableFunc(out.History, func(a, b api.HistoryEntry) int { return cmp.Compare(b.Time, a.Time) })
	}

	due := 0
	for _, warning := range out.Warnings {
		if warning.Recent {
			due += 1 + warning.More
		}
	}

	switch {
	case due > 0:
		out.Summary = oneLine(phrase.New("Warnings in the last seven days: %d.", due))
	case len(out.Behind) > 0 || v.IsCatchingUp:
		out.Summary = oneLine(phrase.New("No warning so far, but this node has not examined everything yet."))
	default:
		out.Summary = oneLine(phrase.New("No warning in the last seven days."))
	}

	return out
}

// Recent returns the warnings of the last seven days: the worst kind first, and within a kind the
// newest. It reads only memory. Call it after the Feature has opened.
func (w *Watcher) Recent() []api.ChangeWarning { return w.warnings(w.source.View(), "") }

func (w *Watcher) warnings(v *registry.View, only trust.Province) []api.ChangeWarning {
	all := []api.ChangeWarning{}
	now := w.now()
	for _, p := range members(v, only) {
		for _, warning := range w.record(p.Code).Warnings {
			warning.Name = nameOf(p)
			warning.Recent = isRecent(warning, now) && !settled(warning, p.Entry)
			if warning.Recent || only != "" {
				all = append(all, warning)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b api.ChangeWarning) int {
		return cmp.Or(
			cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)),
			cmp.Compare(b.Time, a.Time),
		)
	})

	return all
}

// settled reports whether the coordinator has withdrawn the member, or has pinned a head before the
// change.
func settled(w api.ChangeWarning, e *national.Province) bool {
	pin := e.Compromised
	before := w.Before
	return e.Status == national.Withdrawn ||
		(pin != nil && before != nil && pin.Head.Epoch == before.Epoch && pin.Head.Sequence <= before.Sequence)
}

func members(v *registry.View, only trust.Province) (all []*registry.Province) {
	for _, code := range v.ProvinceCodes() {
		if p := v.Provinces[code]; p.Entry != nil && (only == "" || only == code) {
			all = append(all, p)
		}
	}

	return all
}

func nameOf(p *registry.Province) api.Sentence {
	return api.Sentence{ZH: p.Entry.NameZH, EN: cmp.Or(p.Entry.NameEN, p.Entry.NameZH)}
}

var warningsMetric = prometheus.NewDesc("hutong_change_warnings",
	"Warnings of the last seven days about a member's trust lists and revocations.", []string{"province", "kind"}, nil)

// collector exports the number of recent warnings. It omits zeros.
type collector struct{ *Watcher }

func (collector) Describe(to chan<- *prometheus.Desc) { to <- warningsMetric }

func (c collector) Collect(to chan<- prometheus.Metric) {
	counts := map[[2]string]int{}
	for _, w := range c.Recent() {
		counts[[2]string{string(w.Province), string(w.Kind)}] += 1 + w.More
	}

	for labels, n := range counts {
		to <- prometheus.MustNewConstMetric(warningsMetric, prometheus.GaugeValue, float64(n), labels[:]...)
	}
}
