package operate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A check is one condition of readiness.
type check struct {
	name    string
	failure string // empty if the check passed
}

// livez responds with 200 as long as the process serves requests.
func livez(c *route.Call) error { return c.Write(plainText, []byte("ok\n")) }

const plainText = "text/plain; charset=utf-8"

// readyz responds with 200 if this node's verdicts are reliable, and with 503 otherwise. With
// ?verbose it lists every check. A node of a suspended province says so, but stays ready: all its
// nodes are in that state, so a load balancer would drop them all.
func (h *Handler) readyz(c *route.Call) error {
	v := h.Source.View()
	checks := h.checks(v)

	// a gateway that asks over an open connection can go on using it
	if route.ScopeOf(c.R) == route.MonitorOnly && h.cfg.TLCP != nil {
		checks = append(checks, h.handshakeCheck())
	}

	c.W.Header().Set("Content-Type", plainText)
	for i := range checks {
		route.Translate(c.W, c.R, &checks[i].failure)
	}

	result := "ready"
	if slices.ContainsFunc(checks, check.failed) {
		result = "not ready"
		c.W.Header().Set("Retry-After", "1")
		c.W.WriteHeader(http.StatusServiceUnavailable)
	}

	if c.R.URL.Query().Has("verbose") {
		h.writeDetails(c.R.Context(), c.W, v, checks)
	}

	if own := suspendedOwn(v); own != nil {
		state := provinceState(v, own, h.Now())
		text := state.SuspensionText().String()
		route.Translate(c.W, c.R, &text)
		fmt.Fprintf(c.W, "[!] %s\n", text)
	}

	fmt.Fprintln(c.W, result)
	return nil
}

// suspendedOwn returns the own province if it is suspended or withdrawn, and otherwise nil.
func suspendedOwn(v *registry.View) *registry.Province {
	if own := v.Provinces[v.LocalProvince]; own != nil && own.Entry != nil && own.Entry.Status != national.Admitted {
		return own
	}

	return nil
}

// Ready reports whether /readyz responds with 200.
func (h *Handler) Ready() bool { return !slices.ContainsFunc(h.checks(h.Source.View()), check.failed) }

// Doubt returns why this node may show other data than its cluster has, or judge its age wrongly.
// It returns "" if there is no such reason.
func (h *Handler) Doubt(v *registry.View) string {
	for _, c := range h.checks(v) {
		if c.failed() && !slices.Contains([]string{"national-list", "federation", "shutdown"}, c.name) {
			return c.failure
		}
	}

	return ""
}

func (c check) failed() bool { return c.failure != "" }

// writeDetails writes the checks, then warnings [!] and information [i]. Only the checks affect
// readiness: one stale province must not stop a counter.
func (h *Handler) writeDetails(ctx context.Context, w io.Writer, v *registry.View, checks []check) {
	for _, c := range checks {
		if c.failure == "" {
			fmt.Fprintf(w, "[+] %s ok\n", c.name)
		} else {
			fmt.Fprintf(w, "[-] %s: %s\n", c.name, c.failure)
		}
	}

	for _, d := range deadlineStates(h.cfg.Deadlines(), h.Now()) {
		sign := "i"
		if d.Due {
			sign = "!"
		}

		fmt.Fprintf(w, "[%s] %s\n", sign, d.Detail)
	}

	for _, warning := range h.warnings(v) {
		fmt.Fprintf(w, "[!] %s\n", warning)
	}

	for _, m := range h.missing(ctx) {
		fmt.Fprintf(w, "[!] %s\n", m)
	}

	if h.cfg.Health != nil {
		if health := h.cfg.Health.Health(); health.Objections != "" && health.IsolationReason == "" {
			fmt.Fprintf(w, "[i] excluded by another node, against a majority: %s\n", health.Objections)
		}
	}

	if i := h.installing(); i != nil {
		fmt.Fprintf(w, "[i] installing a snapshot up to entry %d, %s: %d of %d bytes\n",
			i.Entry, i.Phase, i.ReceivedBytes, i.ExpectedBytes)
	}

	for _, p := range h.provinceStates(v) {
		fmt.Fprintf(w, "[i] province %s %s\n", p.Province, v.Standing(p.Province, h.Now()))
	}
}

func (h *Handler) checks(v *registry.View) []check {
	own := h.nodeChecks
	if h.cfg.Mirror != nil {
		own = h.mirrorChecks
	}

	all := own(v)
	if h.Draining() {
		all = append(all, check{name: "shutdown", failure: "this node is about to stop"})
	}

	return all
}

func (h *Handler) nodeChecks(v *registry.View) []check {
	now := h.Now()
	leader := check{name: "leader"}
	if id, _, _ := h.Source.Leader(); id == "" {
		leader.failure = "the cluster has no leader"
	}

	caughtUp := check{name: "caught-up"}
	if !h.Source.CaughtUp() {
		caughtUp.failure = "this node has not caught up with the cluster since it started"
	}

	clock := check{name: "clock", failure: h.clockDoubt(v)}
	all := []check{
		leader, caughtUp, {name: "recovery", failure: recoveryReason(v)}, clock, {name: "agreement", failure: v.SplitReason},
		nationalCheck(v, now), othersCheck(v, now),
	}
	if h.cfg.Health != nil {
		health := h.cfg.Health.Health()
		if i := health.IncomingSnapshot; i != nil && all[1].failure == "" {
			all[1].failure = fmt.Sprintf("this node is far behind and is installing a snapshot: %s, %d of %d bytes",
				i.Phase, i.ReceivedBytes, i.ExpectedBytes)
		}

		all = append(all, check{name: "disk", failure: health.DiskProblem}, check{name: "membership", failure: health.IsolationReason})
	}

	return all
}

// handshakeCheck fails while the API's TLCP keys are in a key server that does not work.
func (h *Handler) handshakeCheck() check {
	c := check{name: "tlcp"}
	id := h.cfg.TLCP.Identity()
	if h.cfg.KeyServerWarning != nil &&
		h.cfg.KeyServerWarning() == KeyServerWarning &&
		(id.SignKey.Remote() != nil || id.EncryptKey.Remote() != nil) {
		c.failure = "no client can connect while the TLCP keys are unavailable"
	}

	return c
}

// clockDoubt returns why this node's clock is in doubt, or "".
func (h *Handler) clockDoubt(v *registry.View) string {
	if h.cfg.Mirror != nil {
		return h.cfg.Mirror.Clock()
	}

	if clockBehind(v, h.Now()) {
		return fmt.Sprintf("this node's clock is behind the newest committed time %s", v.LatestCommandTime)
	}

	if h.cfg.Health == nil {
		return ""
	}

	return h.cfg.Health.Health().ClockProblem
}

// KeyServerWarning is among a node's warnings while its key server fails.
const KeyServerWarning = "the key server does not work: this node cannot sign or decrypt, and must not be restarted"

// DoubleSignWarning is among a node's warnings while a high-water mark of its key server forbids
// the next head or audit signature.
const DoubleSignWarning = "the key server refuses a number that it has passed, so revocations may not reach other provinces"

// lacksHeadKey reports whether a node lacks the last head key of its province's entry, which is the
// newest. A mirror has no head keys.
func (h *Handler) lacksHeadKey(v *registry.View) bool {
	p := v.Provinces[v.LocalProvince]
	if len(h.HeadKeys) == 0 || p == nil || p.Entry == nil {
		return false
	}

	newest := p.Entry.HeadKeys[len(p.Entry.HeadKeys)-1].Key
	return !slices.ContainsFunc(h.HeadKeys, func(k *sm2sig.PrivateKey) bool { return k.Public().Equal(newest) })
}

// warnings returns the problems that need an operator but do not affect readiness.
func (h *Handler) warnings(v *registry.View) (all []string) {
	if h.cfg.Mirror != nil {
		all = h.cfg.Mirror.Warnings()
	}

	if h.cfg.KeyServerWarning != nil {
		if warning := h.cfg.KeyServerWarning(); warning != "" {
			all = append(all, warning)
		}
	}

	if h.cfg.DoubtWarnings != nil {
		all = append(all, h.cfg.DoubtWarnings()...)
	}

	if h.Audit != nil {
		all = append(all, h.Audit.Warnings()...)
	}

	return append(all, h.standingWarnings(v)...)
}

// standingWarnings returns the reasons why other provinces do not, or soon will not, accept the data
// of this one. hutong_standing_problems counts them.
func (h *Handler) standingWarnings(v *registry.View) []string {
	all := h.historyWarnings(v)
	if h.cfg.RecoveryWarning != nil && v.Recovery != nil {
		if warning := h.cfg.RecoveryWarning(v); warning != "" {
			all = append(all, warning)
		}
	}

	if h.cfg.PairWarnings != nil {
		all = append(all, h.cfg.PairWarnings()...)
	}

	if h.lacksHeadKey(v) {
		all = append(
			all,
			"this node lacks the newest head key of the national list; install its newest bundle, or heads stop when the older keys are dropped",
		)
	}

	if v.National == nil || h.clockDoubt(v) != "" {
		return all
	}

	p := v.Provinces[v.LocalProvince]
	if p != nil && p.Head != nil && p.Head.Issued > h.Now()+trust.Time(v.National.Policy.Skew) {
		all = append(
			all,
			fmt.Sprintf(
				"the head of %[1]s is dated %[2]s because the cluster's clocks were ahead. Until then other provinces "+
					"reject its heads and miss its revocations. Ask the coordinator to run `hutong national new-epoch %[1]s` "+
					"with a node of another province, then publish a new trust list (docs/operate/nodes.md)",
				v.LocalProvince,
				p.Head.Issued,
			),
		)
	}

	return all
}

// recoveryReason returns why the cluster is recovering and what it waits for, or "" if it is not
// recovering.
func recoveryReason(v *registry.View) string {
	switch u := v.Recovery; {
	case u == nil:
		return ""
	case u.Problem == "":
		return u.Reason
	default:
		return u.Reason + "; " + u.Problem
	}
}

func nationalCheck(v *registry.View, now trust.Time) check {
	c := check{name: "national-list"}
	switch age := v.NationalAge(now); {
	case v.UnsupportedFormatVersion() > 0:
		c.failure = fmt.Sprintf(
			"list %d asks for format version %d, which this node does not read: install the version of hutong that the other provinces run",
			v.National.Sequence,
			v.UnsupportedFormatVersion(),
		)
	case age.Freshness == registry.Unavailable:
		c.failure = "none accepted yet"
	case age.Freshness == registry.Expired:
		c.failure = "past grace: " + age.Part.String()
	}

	return c
}

// othersCheck fails if there are at least two other provinces and all their heads are older than
// maxHeadAge, which suggests that this node is cut off. A single other province may itself be down.
// The age of lists is irrelevant, because it is the same everywhere.
func othersCheck(v *registry.View, now trust.Time) check {
	c := check{name: "federation"}
	if v.National == nil {
		return c // nationalCheck reports this
	}

	if suspendedOwn(v) != nil {
		return c // no node of the cluster is better connected
	}

	others := 0
	for _, code := range v.ProvinceCodes() {
		p := v.Provinces[code]
		if p.IsLocal || p.Entry == nil || p.Entry.Status != national.Admitted {
			continue
		}

		others++
		if p.Head != nil && now <= p.Head.Issued.Add(maxHeadAge(v, p)) {
			return c
		}
	}

	if others > 1 {
		c.failure = fmt.Sprintf("none of %d other provinces has a fresh head", others)
	}

	return c
}

func maxHeadAge(v *registry.View, p *registry.Province) time.Duration {
	return time.Duration(p.Entry.EffectiveClocks(v.National.List.Policy).MaxHeadAge) * time.Second
}

// clockBehind reports whether now trails the newest committed time by more than the allowed skew.
func clockBehind(v *registry.View, now trust.Time) bool {
	skew := trust.Time(defaultSkew)
	if v.National != nil {
		skew = trust.Time(v.National.List.Policy.Skew)
	}

	return now+skew < v.LatestCommandTime
}

const defaultSkew = 60 // seconds; applies until a national list is accepted
