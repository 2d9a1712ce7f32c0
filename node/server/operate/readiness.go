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

// A readinessCheck is one condition of readiness.
type readinessCheck struct {
	name    string
	failure string // empty if the check passed
}

// handleLivez responds with 200 as long as the process serves requests.
func handleLivez(c *route.Call) error { return c.Write(plainTextType, []byte("ok\n")) }

const plainTextType = "text/plain; charset=utf-8"

// handleReadyz responds with 200 if this node's verdicts are reliable, and with 503 otherwise. With
// ?verbose it lists every check. A node of a suspended province says so, but stays ready: all its
// nodes are in that state, so a load balancer would drop them all.
func (h *Handler) handleReadyz(c *route.Call) error {
	view := h.Registry.View()
	checks := h.readinessChecks(view)

	// The handshake check applies only to the monitor listener: a gateway that asks over an open
	// connection can keep using that connection.
	scope := route.ScopeOf(c.R)
	isMonitor := scope == route.MonitorOnly || scope == route.ProbesOnly
	if isMonitor && h.cfg.TLCP != nil {
		checks = append(checks, h.handshakeCheck())
	}

	c.W.Header().Set("Content-Type", plainTextType)
	for i := range checks {
		route.Translate(c.W, c.R, &checks[i].failure)
	}

	result := "ready"
	if slices.ContainsFunc(checks, readinessCheck.failed) {
		result = "not ready"
		c.W.Header().Set("Retry-After", "1")
		c.W.WriteHeader(http.StatusServiceUnavailable)
	}

	if scope == route.ProbesOnly { // no details may leave the machine in plain HTTP
		fmt.Fprintln(c.W, result)
		return nil
	}

	if c.R.URL.Query().Has("verbose") {
		h.writeReadinessDetails(c.R.Context(), c.W, view, checks)
	}

	if localProvince := suspendedLocalProvince(view); localProvince != nil {
		state := provinceState(view, localProvince, h.Now())
		text := state.SuspensionText().String()
		route.Translate(c.W, c.R, &text)
		fmt.Fprintf(c.W, "[!] %s\n", text)
	}

	fmt.Fprintln(c.W, result)
	return nil
}

// suspendedLocalProvince returns the local province if it is suspended or withdrawn, and otherwise
// nil.
func suspendedLocalProvince(v *registry.View) *registry.Province {
	local := v.Provinces[v.LocalProvince]
	if local != nil && local.Entry != nil && local.Entry.Status != national.Admitted {
		return local
	}

	return nil
}

// IsReady reports whether /readyz responds with 200.
func (h *Handler) IsReady() bool {
	return !slices.ContainsFunc(h.readinessChecks(h.Registry.View()), readinessCheck.failed)
}

// UnreliableReason returns the reason why this node's data may differ from its cluster's, or why
// the node may misjudge the age of that data. It returns "" if there is no such reason.
func (h *Handler) UnreliableReason(v *registry.View) string {
	for _, c := range h.readinessChecks(v) {
		if c.failed() && !slices.Contains([]string{"national-list", "federation", "shutdown"}, c.name) {
			return c.failure
		}
	}

	return ""
}

func (c readinessCheck) failed() bool { return c.failure != "" }

func (c readinessCheck) failureLine() string { return fmt.Sprintf("[-] %s: %s\n", c.name, c.failure) }

// ReadinessFailures returns the failed checks as /readyz?verbose lists them in English, or "".
func (h *Handler) ReadinessFailures() (lines string) {
	for _, c := range h.readinessChecks(h.Registry.View()) {
		if c.failed() {
			lines += c.failureLine()
		}
	}

	return lines
}

// writeReadinessDetails writes the checks, then warnings [!] and information [i]. Only the checks
// affect readiness: one stale province must not stop a service counter from working.
func (h *Handler) writeReadinessDetails(
	ctx context.Context,
	w io.Writer,
	view *registry.View,
	checks []readinessCheck,
) {
	for _, c := range checks {
		if c.failure == "" {
			fmt.Fprintf(w, "[+] %s ok\n", c.name)
		} else {
			fmt.Fprint(w, c.failureLine())
		}
	}

	for _, d := range deadlineStates(h.cfg.Deadlines(), h.Now()) {
		marker := "i"
		if d.Due {
			marker = "!"
		}

		fmt.Fprintf(w, "[%s] %s\n", marker, d.Detail)
	}

	_, mirrorWarnings := h.mirrorState()
	for _, warning := range append(mirrorWarnings, h.warnings(view)...) {
		fmt.Fprintf(w, "[!] %s\n", warning)
	}

	for _, m := range h.missingNodes(ctx) {
		fmt.Fprintf(w, "[!] %s\n", m)
	}

	if h.cfg.Health != nil {
		if health := h.cfg.Health.Health(); health.ExclusionReasons != "" && health.IsolationReason == "" {
			fmt.Fprintf(w, "[i] excluded by another node, but a majority disagrees: %s\n", health.ExclusionReasons)
		}
	}

	if install := h.snapshotInstallState(); install != nil {
		fmt.Fprintf(w, "[i] installing a snapshot up to entry %d, %s: %d of %d bytes\n",
			install.Entry, install.Phase, install.ReceivedBytes, install.ExpectedBytes)
	}

	for _, p := range h.provinceStates(view) {
		fmt.Fprintf(w, "[i] province %s %s\n", p.Province, view.Standing(p.Province, h.Now()))
	}
}

func (h *Handler) readinessChecks(v *registry.View) []readinessCheck {
	runChecks := h.nodeChecks
	if h.cfg.Mirror != nil {
		runChecks = h.mirrorChecks
	}

	checks := runChecks(v)
	if h.IsDraining() {
		checks = append(checks, readinessCheck{name: "shutdown", failure: "this node is about to stop"})
	}

	return checks
}

func (h *Handler) nodeChecks(view *registry.View) []readinessCheck {
	now := h.Now()
	leaderCheck := readinessCheck{name: "leader"}
	if id, _, _ := h.Registry.Leader(); id == "" {
		leaderCheck.failure = "the cluster has no leader"
	}

	caughtUpCheck := readinessCheck{name: "caught-up"}
	if !h.Registry.HasCaughtUp() {
		caughtUpCheck.failure = "this node has not caught up with the cluster since it started"
	}

	clockCheck := readinessCheck{name: "clock", failure: h.clockDoubtReason(view)}
	checks := []readinessCheck{
		leaderCheck,
		caughtUpCheck,
		{name: "recovery", failure: recoveryReason(view)},
		clockCheck,
		{name: "agreement", failure: view.SplitReason},
		nationalListCheck(view, now),
		federationCheck(view, now),
	}
	if h.cfg.Health != nil {
		health := h.cfg.Health.Health()
		if snapshot := health.IncomingSnapshot; snapshot != nil && checks[1].failure == "" {
			checks[1].failure = fmt.Sprintf("this node is far behind and is installing a snapshot: %s, %d of %d bytes",
				snapshot.Phase, snapshot.ReceivedBytes, snapshot.ExpectedBytes)
		}

		checks = append(
			checks,
			readinessCheck{name: "disk", failure: health.DiskProblem},
			readinessCheck{name: "membership", failure: health.IsolationReason},
		)
	}

	return checks
}

// handshakeCheck fails while the API's TLCP keys are in a key server that does not work.
func (h *Handler) handshakeCheck() readinessCheck {
	c := readinessCheck{name: "tlcp"}
	id := h.cfg.TLCP.Identity()
	isKeyServerDown := h.cfg.KeyServerWarning != nil && h.cfg.KeyServerWarning() == KeyServerWarning
	if isKeyServerDown && (id.SignKey.Remote() != nil || id.EncryptKey.Remote() != nil) {
		c.failure = "no client can connect while the TLCP keys are unavailable"
	}

	return c
}

// clockDoubtReason returns why this node's clock is in doubt, or "".
func (h *Handler) clockDoubtReason(v *registry.View) string {
	if h.cfg.Mirror != nil {
		return h.cfg.Mirror.ClockDoubtReason()
	}

	if isClockBehind(v, h.Now()) {
		return fmt.Sprintf("this node's clock is behind the newest committed time %s", v.LatestCommandTime)
	}

	if h.cfg.Health == nil {
		return ""
	}

	return h.cfg.Health.Health().ClockProblem
}

// UnsupportedFormatFailure is the format string of the readiness failure of a node that is too old
// for the national list. Its arguments are the sequence number of the list and the format version.
const UnsupportedFormatFailure = "national list %d requires format version %d, which this node cannot read; install the version of hutong that the other provinces run"

// KeyServerWarning is among a node's warnings while its key server fails.
const KeyServerWarning = "the key server is not working: this node cannot sign or decrypt, and must not be restarted"

// DoubleSignWarning is among a node's warnings while a high-water mark of its key server forbids
// the next head or audit signature.
const DoubleSignWarning = "the key server refuses to sign a sequence number that it has already passed, so revocations may not reach other provinces"

// isMissingNewestHeadKey reports whether a node is missing the last head key of its province's
// entry, which is the newest. A mirror has no head keys.
func (h *Handler) isMissingNewestHeadKey(v *registry.View) bool {
	p := v.Provinces[v.LocalProvince]
	if len(h.HeadKeys) == 0 || p == nil || p.Entry == nil {
		return false
	}

	newestKey := p.Entry.HeadKeys[len(p.Entry.HeadKeys)-1].Key
	return !slices.ContainsFunc(h.HeadKeys, func(k *sm2sig.PrivateKey) bool { return k.Public().Equal(newestKey) })
}

// warnings returns the problems that need an operator but do not affect readiness, apart from those
// of mirrorState.
func (h *Handler) warnings(view *registry.View) (warnings []string) {
	if h.cfg.KeyServerWarning != nil {
		if warning := h.cfg.KeyServerWarning(); warning != "" {
			warnings = append(warnings, warning)
		}
	}

	if h.cfg.Health != nil {
		if problem := h.cfg.Health.Health().MigrationProblem; problem != "" {
			warnings = append(warnings, problem)
		}
	}

	if h.cfg.DoubtWarnings != nil {
		warnings = append(warnings, h.cfg.DoubtWarnings()...)
	}

	if h.AuditLog != nil {
		warnings = append(warnings, h.AuditLog.Warnings()...)
	}

	return append(warnings, h.standingWarnings(view)...)
}

// standingWarnings returns the reasons why other provinces do not, or soon will not, accept this
// province's data. hutong_standing_problems counts them.
func (h *Handler) standingWarnings(view *registry.View) []string {
	warnings := h.divergenceWarnings(view)
	if h.cfg.RecoveryWarning != nil && view.Recovery != nil {
		if warning := h.cfg.RecoveryWarning(view); warning != "" {
			warnings = append(warnings, warning)
		}
	}

	if h.cfg.TLCPWarnings != nil {
		warnings = append(warnings, h.cfg.TLCPWarnings()...)
	}

	if h.isMissingNewestHeadKey(view) {
		warnings = append(warnings,
			"this node is missing the newest head key in the national list; install the node's newest bundle, or it will stop signing heads when the older keys are dropped")
	}

	if view.National == nil || h.clockDoubtReason(view) != "" {
		return warnings
	}

	p := view.Provinces[view.LocalProvince]
	if p != nil && p.Head != nil && p.Head.Issued > h.Now()+trust.Time(view.National.Policy.Skew) {
		warnings = append(
			warnings,
			fmt.Sprintf(
				"the head of %[1]s is dated %[2]s because the cluster's clocks were ahead. Until then other provinces "+
					"reject its heads and miss its revocations. Ask the coordinator to run `hutong national new-epoch %[1]s` "+
					"with a node of another province, then publish a new trust list (docs/reference/nodes.md)",
				view.LocalProvince,
				p.Head.Issued,
			),
		)
	}

	return warnings
}

// recoveryReason returns why the cluster is recovering and what it waits for, or "" if it is not
// recovering.
func recoveryReason(v *registry.View) string {
	switch recovery := v.Recovery; {
	case recovery == nil:
		return ""
	case recovery.Problem == "":
		return recovery.Reason
	default:
		return recovery.Reason + "; " + recovery.Problem
	}
}

func nationalListCheck(v *registry.View, now trust.Time) readinessCheck {
	check := readinessCheck{name: "national-list"}
	switch age := v.NationalAge(now); {
	case v.UnsupportedFormatVersion() > 0:
		check.failure = fmt.Sprintf(UnsupportedFormatFailure, v.National.Sequence, v.UnsupportedFormatVersion())
	case age.Freshness == registry.Unavailable:
		check.failure = "none accepted yet"
	case age.Freshness == registry.Expired:
		check.failure = "past the grace period: " + age.Part.String()
	}

	return check
}

// federationCheck fails if there are at least two other provinces and all their heads are older
// than maxHeadAge, which suggests that this node is cut off. A single other province may itself be
// down. The age of lists is irrelevant, because it is the same everywhere.
func federationCheck(view *registry.View, now trust.Time) readinessCheck {
	check := readinessCheck{name: "federation"}
	if view.National == nil {
		return check // nationalListCheck reports this
	}

	if suspendedLocalProvince(view) != nil {
		return check // no node of the cluster is better connected
	}

	otherProvinceCount := 0
	for _, province := range view.ProvinceCodes() {
		p := view.Provinces[province]
		if p.IsLocal || p.Entry == nil || p.Entry.Status != national.Admitted {
			continue
		}

		otherProvinceCount++
		if p.Head != nil && now <= p.Head.Issued.Add(maxHeadAge(view, p)) {
			return check
		}
	}

	if otherProvinceCount > 1 {
		check.failure = fmt.Sprintf("none of %d other provinces has a fresh head", otherProvinceCount)
	}

	return check
}

func maxHeadAge(v *registry.View, p *registry.Province) time.Duration {
	return time.Duration(p.Entry.EffectiveClocks(v.National.List.Policy).MaxHeadAge) * time.Second
}

// isClockBehind reports whether now trails the newest committed time by more than the allowed skew.
func isClockBehind(v *registry.View, now trust.Time) bool {
	skew := trust.Time(defaultSkewSeconds)
	if v.National != nil {
		skew = trust.Time(v.National.List.Policy.Skew)
	}

	return now+skew < v.LatestCommandTime
}

const defaultSkewSeconds = 60 // applies until a national list is accepted
