package operate

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// showFederation shows the state of each province. It does not need a token, but also shows the
// peers if a token is available.
func (r *statusRunner) showFederation(n *client.Client) error {
	token, err := r.readToken()
	if err != nil && !errors.Is(err, cli.ErrNoToken) {
		return err
	}

	state, err := n.Federation(r.cmd.Context(), token)
	problem, ok := errors.AsType[*client.ProblemError](err)
	isAccessDenied := ok && (problem.Code == "forbidden" || problem.Code == "unknown-certificate")
	if isAccessDenied && token != "" {
		// The caller has an authority's profile, or a certificate that is only used to connect.
		state, err = n.Federation(r.cmd.Context(), "")
	}

	if err != nil {
		return err
	}

	return cli.Emit(r.cmd, state, func(w i18n.Printer) { printFederation(w, &state) })
}

func printFederation(w i18n.Printer, state *api.FederationState) {
	if state.National == nil {
		w.Printf("no national list yet\n")
		return
	}

	listSummary := phrase.New("national list %d, %s, next update %s",
		state.National.Sequence, phrase.Word(state.National.Freshness), state.National.NextUpdate)
	if state.Contested {
		listSummary = phrase.Join(listSummary, phrase.New("CONTESTED until the keys that signed the fork are dropped"))
	}

	w.Printf("%s\n", listSummary)
	for _, sequence := range state.Forks {
		w.Printf("the national list forked at number %d; `hutong status evidence` saves the proof\n", sequence)
	}

	var t cli.Table
	t.AddHeader("province", "standing", "head", "age", "lag", "leaves", "from")
	for _, p := range state.Provinces {
		t.AddRow(
			string(p.Province)+" "+cli.Truncate(p.NameZH, 12),
			phrase.Word(p.Standing),
			headText(p.Epoch, p.Sequence),
			headAgeText(p.Sequence, p.AgeSeconds),
			lagText(&p),
			fmt.Sprint(p.Log.Size),
			supplyingPeerText(p.Local, p.Source),
		)
	}

	t.Print(w)
	newestFormat := uint64(state.FormatVersion)
	for _, p := range state.Provinces {
		newestFormat = max(newestFormat, p.FormatVersion)
	}

	for _, p := range state.Provinces {
		for _, line := range provinceProblems(&p, newestFormat) {
			cli.PrintHangingIndent(w, 2, "%s: %s", p.Province, line)
		}
	}
}

// headText formats a head as epoch.sequence.
func headText(epoch, sequence uint64) string {
	if sequence == 0 {
		return "-"
	}

	return fmt.Sprintf("%d.%d", epoch, sequence)
}

func lagText(p *api.FederationProvince) phrase.Text {
	if p.HeadLag == 0 {
		return phrase.New("0")
	}

	return phrase.New("%d heads, %d batches", p.HeadLag, p.LogLag)
}

// provinceProblems returns the problems of a province that need an operator's attention.
func provinceProblems(p *api.FederationProvince, newestFormat uint64) (lines []phrase.Text) {
	if p.FormatVersion > 0 && p.FormatVersion < newestFormat {
		lines = append(
			lines,
			phrase.New("some of its nodes or mirrors cannot read format version %d, only versions up to %d; upgrade them before the national list requires the newer version",
				newestFormat, p.FormatVersion),
		)
	}

	if p.Holds == registry.ListOlder && p.Status == string(national.Admitted) {
		lines = append(lines, phrase.New("still uses national list %d", p.NationalList))
	}

	if p.Equivocation != "" {
		lines = append(
			lines,
			phrase.New("contradicts itself: %s; `hutong status evidence` exports the proof",
				phrase.Message(p.Equivocation)),
		)
	}

	if p.Diverged {
		lines = append(
			lines,
			phrase.New("its log differs from the one in the national list; its operator must restore a backup from before the fork"),
		)
	}

	if p.Shrunk != "" {
		lines = append(lines, phrase.New("its trust list dropped earlier content: %s", phrase.Message(p.Shrunk)))
	}

	for _, r := range p.RefusedAnchors {
		lines = append(lines, phrase.New("anchor %s is rejected: %s: %s", r.ID, r.Code, phrase.Message(r.Detail)))
	}

	if omitted := p.RefusedCount - len(p.RefusedAnchors); omitted > 0 {
		lines = append(lines, phrase.New("%d more anchors are rejected", omitted))
	}

	for _, e := range p.EndingAnchors {
		lines = append(lines, phrase.New("the certificate of anchor %s expires %s", e.ID, e.NotAfter))
	}

	if omitted := p.EndingCount - len(p.EndingAnchors); omitted > 0 {
		lines = append(lines, phrase.New("the certificates of %d more anchors expire within 60 days", omitted))
	}

	for _, peer := range p.Peers {
		switch {
		case peer.Undialable:
			lines = append(lines, phrase.New("peer %s has no address that can be dialed", peer.ID))
		case !peer.Connected && peer.LastError != "":
			lines = append(lines, phrase.New("peer %s is unreachable: %s", peer.ID, phrase.Message(peer.LastError)))
		}
	}

	if p.LastError != "" {
		lines = append(lines, phrase.New("last error (%s): %s", p.LastErrorAt, phrase.Message(p.LastError)))
	}

	return lines
}

// headAgeText formats the age of a head, with less precision for older heads.
func headAgeText(sequence uint64, seconds int64) any {
	const day = 24 * time.Hour
	age := time.Duration(seconds) * time.Second
	switch {
	case sequence == 0:
		return "-"
	case age < time.Hour:
		return age
	case age < 100*time.Hour:
		return api.Sentence{
			ZH: i18n.ZH.Sprintf("%v", age.Truncate(time.Hour)),
			EN: strings.TrimSuffix(age.Truncate(time.Minute).String(), "0s"),
		}
	}

	return api.Sentence{ZH: i18n.ZH.Sprintf("%v", age.Truncate(day)), EN: strconv.Itoa(int(age/day)) + "d"}
}
