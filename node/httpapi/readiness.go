package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// A check is one reason for which a node may not be ready.
type check struct {
	name string
	bad  string // empty: passed
}

// readyz answers 200 when verdicts of this node can be relied on, else 503. With ?verbose it names each check; what runs out,
// with [!] from the last third of its life on; and one line a province that is for information only: one stale province takes no counter down.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	reading := s.cfg.Reader.Reading()
	defer reading.Close()
	var text strings.Builder
	status := http.StatusOK
	for _, c := range s.checks(reading.View) {
		if c.bad == "" {
			fmt.Fprintf(&text, "[+] %s ok\n", c.name)
			continue
		}
		fmt.Fprintf(&text, "[-] %s: %s\n", c.name, c.bad)
		status = http.StatusServiceUnavailable
	}
	if _, verbose := r.URL.Query()["verbose"]; verbose {
		for _, d := range s.deadlines(reading.View) {
			sign := "i"
			if d.Due {
				sign = "!"
			}
			fmt.Fprintf(&text, "[%s] %s\n", sign, d.Detail)
		}
		for _, m := range s.missing(r.Context()) {
			fmt.Fprintf(&text, "[!] %s\n", m)
		}
		if s.cfg.Health != nil {
			if h := s.cfg.Health.Health(); h.Against != "" && h.Apart == "" {
				fmt.Fprintf(&text, "[i] excluded by another node, against a majority: %s\n", h.Against)
			}
		}
		if i := s.installing(); i != nil {
			fmt.Fprintf(&text, "[i] a snapshot up to entry %d is on its way, %s: %d of %d bytes\n", i.Entry, i.Phase, i.Received, i.Expected)
		}
		for _, p := range s.provinceStates(reading.View) {
			fmt.Fprintf(&text, "[i] province %s %s\n", p.Province, reading.View.Standing(p.Province, s.now()))
		}
	} else {
		text.Reset()
	}
	if status == http.StatusOK {
		text.WriteString("ready\n")
	} else {
		text.WriteString("not ready\n")
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text.String()))
}

func (s *Server) checks(v *registry.View) []check {
	now := s.now()
	leader := check{name: "leader"}
	if id, _, _ := s.cfg.Reader.Leader(); id == "" {
		leader.bad = "the cluster has no leader"
	}
	caughtUp := check{name: "caught-up"}
	if !s.cfg.Reader.CaughtUp() {
		caughtUp.bad = "since its start this node has not yet had all that the cluster agreed on"
	}
	clock := check{name: "clock"}
	if behind(v, now) {
		clock.bad = fmt.Sprintf("this node's clock is behind the newest committed time %s", v.Newest)
	}
	all := []check{leader, caughtUp, settledCheck(v), clock, {name: "agreement", bad: v.Split}, nationalCheck(v, now), othersCheck(v, now), s.listsCheck()}
	if s.cfg.Health != nil {
		health := s.cfg.Health.Health()
		if all[3].bad == "" {
			all[3].bad = health.Clock
		}
		if i := health.Installing; i != nil && all[1].bad == "" {
			all[1].bad = fmt.Sprintf("this node is far behind and takes in a snapshot: %s, %d of %d bytes", i.Phase, i.Received, i.Expected)
		}
		all = append(all, check{name: "disk", bad: health.Disk}, check{name: "membership", bad: health.Apart})
	}
	return all
}

// settledCheck fails while the cluster may lack what it published.
func settledCheck(v *registry.View) check {
	c := check{name: "recovery"}
	if v.Recovering != nil {
		c.bad = unsettled(v)
	}
	return c
}

// unsettled says why the cluster is so and what it waits for; empty: it is not.
func unsettled(v *registry.View) string {
	switch u := v.Recovering; {
	case u == nil:
		return ""
	case u.Trouble == "":
		return u.Why
	default:
		return u.Why + "; " + u.Trouble
	}
}

// listsCheck fails while the first questions would wait for trust lists to be read.
func (s *Server) listsCheck() check {
	c := check{name: "trust-lists"}
	if s.cfg.Prepared != nil && !s.cfg.Prepared() {
		c.bad = "this node is still reading those that it holds"
	}
	return c
}

func nationalCheck(v *registry.View, now trust.Time) check {
	c := check{name: "national-list"}
	switch age := v.NationalAge(now); {
	case v.UnreadFormat() > 0:
		c.bad = fmt.Sprintf("list %d asks for format version %d, which this node does not read: install the version of hutong that the other provinces run", v.National.Sequence, v.UnreadFormat())
	case age.Freshness == registry.Unavailable:
		c.bad = "none adopted yet"
	case age.Freshness == registry.Expired:
		c.bad = "past grace: " + age.Part.String()
	}
	return c
}

// othersCheck fails when every other province, of two or more, is past maxHeadAge: then it is this node that is cut off. A single one may be
// down itself, and takes no counter of this province down. Lists do not
// enter into it: they age everywhere alike, and the national list has a check of its own.
func othersCheck(v *registry.View, now trust.Time) check {
	c := check{name: "federation"}
	if v.National == nil {
		return c // which has a check of its own
	}
	others := 0
	for _, code := range v.Codes() {
		p := v.Provinces[code]
		if p.Local || p.Entry == nil || p.Entry.Status != national.Admitted {
			continue
		}
		others++
		if p.Head != nil && now <= p.Head.Issued.Add(maxHeadAge(v, p)) {
			return c
		}
	}
	if others > 1 {
		c.bad = fmt.Sprintf("none of %d other provinces has a fresh head", others)
	}
	return c
}

func maxHeadAge(v *registry.View, p *registry.Province) time.Duration {
	return time.Duration(p.Entry.ClocksOf(v.National.List.Policy).MaxHeadAge) * time.Second
}

// behind reports whether now is further behind the newest committed time than the skew allows: then this node's clock
// is wrong, not the cluster's.
func behind(v *registry.View, now trust.Time) bool {
	skew := trust.Time(defaultSkew)
	if v.National != nil {
		skew = trust.Time(v.National.List.Policy.Skew)
	}
	return now+skew < v.Newest
}

const defaultSkew = 60 // seconds, until a national list says otherwise
