package counts

import (
	"cmp"
	"context"
	"encoding/csv"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	defaultDays = 7
	csvType     = "text/csv"
)

// Routes returns the routes of d, which may be nil if their handlers are not called.
func (d *Desk) Routes() []route.Route {
	return []route.Route{
		{
			Pattern: "GET /v1/country/counts", Policy: route.OperatorOnly, Audit: route.AuditLookup, Door: route.NoDoor, Handle: d.serveMatrix,
			ZH: "各省互认核验统计", EN: "Who verified whose licences, and how often they failed",
			Token: "operator", Query: "days until today", Out: api.Counts{},
		},
		{
			Pattern: "GET /v1/country/counts.csv", Policy: route.OperatorOnly, Audit: route.AuditLookup, Door: route.NoDoor, Handle: d.serveCSV,
			ZH: "下载各省日报的全部数据行", EN: "Download all rows of the members' daily counts",
			Token: "operator", Query: "days until", Answer: csvType,
		},
	}
}

func (d *Desk) serveMatrix(c *route.Call) error {
	p, err := d.period(c.R.Context(), c.R.URL.Query())
	if err != nil {
		return err
	}
	return c.WriteJSON(p.matrix())
}

func (d *Desk) serveCSV(c *route.Call) error {
	if c.R.URL.Query().Has("today") {
		return trust.BadField("today", "the running day has no report yet")
	}
	p, err := d.period(c.R.Context(), c.R.URL.Query())
	if err != nil {
		return err
	}
	c.W.Header().Set("Content-Type", csvType+"; charset=utf-8")
	c.W.Header().Set("Content-Disposition", `attachment; filename="counts-`+p.from.String()+"-"+p.until.String()+`.csv"`)
	if err := d.writeCSV(c.Download(), p); err != nil {
		c.Log.Debug("cannot send the daily counts", "error", err) // the client is gone
	}
	return nil
}

// period returns the days that a query selects, with their reports.
func (d *Desk) period(ctx context.Context, q url.Values) (period, error) {
	view, now := d.cfg.Cluster.View(), d.cfg.Now()
	p := period{list: view.National, until: lastEnded(now, dueAfter)}
	if p.list == nil {
		return p, trust.Refuse(trust.NotReady, "no national list has been adopted")
	}
	if q.Has("today") {
		if q.Get("today") != "true" || q.Has("days") || q.Has("until") {
			return p, trust.BadField("today", "want true, without days and until")
		}
		p.from, p.until, p.running = dayOf(now), dayOf(now), true
		r, t := d.gather(ctx, view.Own, p.until)
		r.Rows, r.Records = t.rows(), false
		p.held = map[string]*summary{nameOf(view.Own, p.until): summarize(r)}
		return p, nil
	}
	days, err := strconv.Atoi(cmp.Or(q.Get("days"), strconv.Itoa(defaultDays)))
	if err != nil || days < 1 || days > maxDays {
		return p, trust.BadField("days", "want 1 to %d", maxDays)
	}
	if q.Has("until") {
		if err := p.until.UnmarshalText([]byte(q.Get("until"))); err != nil {
			return p, route.Malformed("until", err)
		}
	}
	if p.from = p.until - Day(days) + 1; p.from < oldest(now) || p.until >= dayOf(now) {
		return p, trust.BadField("until", "reports are kept for the days from %s to %s", oldest(now), dayOf(now)-1)
	}
	p.held = d.read(view, now)
	return p, nil
}

// writeCSV writes the rows of all reports of p. A report that is missing or does not count is one line without a count.
func (d *Desk) writeCSV(w io.Writer, p period) error {
	if _, err := io.WriteString(w, "\uFEFF"); err != nil { // without it, Excel garbles Chinese
		return err
	}
	out := csv.NewWriter(w)
	_ = out.Write([]string{"day", "member", "report", "kind", "verifier", "home", "authority", "type", "type-name", "result", "reason", "count"})
	for day := p.from; day <= p.until; day++ {
		for i := range p.list.Provinces {
			d.writeReport(out, p, &p.list.Provinces[i], day)
			if out.Flush(); out.Error() != nil {
				return out.Error()
			}
		}
	}
	return nil
}

// writeReport leaves errors in out.
func (d *Desk) writeReport(out *csv.Writer, p period, entry *national.Province, day Day) {
	var rows []row
	state := "suspended"
	if owes(entry, day) {
		switch r, _ := d.load(entry, nameOf(entry.Code, day)); {
		case r == nil:
			state = "missing"
		case r.absurd():
			state = "absurd"
		case r.Partial:
			state, rows = "partial", r.Rows
		default:
			state, rows = "complete", r.Rows
		}
	} else if entry.Status != national.Suspended || entry.Host != "" {
		return
	}
	date, member := day.String(), string(entry.Code)
	if len(rows) == 0 {
		_ = out.Write([]string{date, member, state, 11: ""})
	}
	for _, r := range rows {
		k := r.Key
		t, _ := p.list.Types().Find(k.Type)
		if strings.IndexAny(t.NameZH, "=+-@") == 0 { // a spreadsheet would run it
			t.NameZH = "'" + t.NameZH
		}
		_ = out.Write([]string{
			date, member, state, k.Kind, cmp.Or(string(k.Verifier), member), k.Home, k.Authority, k.Type, t.NameZH, string(k.Result), k.Reason,
			strconv.FormatUint(r.Count, 10),
		})
	}
}
