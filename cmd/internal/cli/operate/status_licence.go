package operate

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A licenceFinding is one thing that a licence needs in order to pass.
type licenceFinding struct {
	Check      string      `json:"check"` // province, authority, type, heartbeat or status
	Text       phrase.Text `json:"text"`
	IsObstacle bool        `json:"obstacle,omitzero"`
	Who        string      `json:"who,omitzero"` // who must act, if anybody
	Remedy     string      `json:"remedy,omitzero"`
}

func newObstacle(check string, text phrase.Text, who, remedy string) licenceFinding {
	return licenceFinding{Check: check, Text: text, IsObstacle: true, Who: who, Remedy: remedy}
}

type licenceOutput struct {
	Findings []licenceFinding `json:"findings"`
}

// showLicence never calls a licence valid, because it has seen no seal.
func (r *statusRunner) showLicence(n *client.Client) error {
	licence, name, isParsed := statustable.ParseIdentifier(r.licenceID)
	if !isParsed {
		return errors.New("the argument is not a regular licence identifier (证照标识); copy it whole from the file, or pass the file to `hutong verify`")
	}

	token, err := r.readToken()
	if err != nil {
		return err
	}

	ctx := r.cmd.Context()
	var out licenceOutput
	detail, err := n.AuthorityDetail(ctx, token, licence.Issuer)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Status == http.StatusNotFound {
		out.Findings = []licenceFinding{explainUnlistedAuthority(licence)}
		return r.emitLicence(out)
	} else if err != nil {
		return err
	}

	state, err := n.Node(ctx)
	if err != nil {
		return err
	}

	status, err := n.LookupStatus(ctx, token, api.StatusRequest{Province: state.Province, Identifier: name})
	if err != nil {
		return err
	}

	out.Findings = explainLicence(licence, &detail, &status, cli.Now())
	return r.emitLicence(out)
}

func (r *statusRunner) emitLicence(out licenceOutput) error {
	if err := cli.Emit(r.cmd, out, out.print); err != nil {
		return err
	}

	if out.hasObstacle() {
		return cli.ExitCodeError(cli.ExitRefused)
	}

	return nil
}

func (out licenceOutput) hasObstacle() bool {
	return slices.ContainsFunc(out.Findings, func(f licenceFinding) bool { return f.IsObstacle })
}

func (out licenceOutput) print(w i18n.Printer) {
	for _, f := range out.Findings {
		if !f.IsObstacle {
			cli.PrintHangingIndent(w, 0, "%s", f.Text)
			continue
		}

		cli.PrintHangingIndent(w, 0, "OBSTACLE: %s", f.Text)
		if f.Who != "" {
			cli.PrintIndented(w, 2, "Responsible: %s. %s", phrase.Word(f.Who), phrase.Word(f.Remedy))
		}
	}

	if !out.hasObstacle() {
		cli.PrintIndented(w, 0, "No obstacle was found. The file and its seal were not checked; `hutong verify FILE` does that.")
	}
}

func explainUnlistedAuthority(licence identifier.Licence) licenceFinding {
	return newObstacle("authority", phrase.New("The authority %s is not enrolled in this province.", licence.Issuer),
		tasks.WhoListSigners,
		"If the authority belongs to this province, enrol a sealed sample with `hutong province enrol`. Otherwise ask its own province.")
}

// explainLicence returns the findings in the order in which a verdict would meet them.
func explainLicence(
	licence identifier.Licence,
	detail *api.AuthorityDetail,
	status *api.CredentialStatus,
	now trust.Time,
) (findings []licenceFinding) {
	if status.Standing != registry.StandingFresh || status.NotFresh {
		findings = append(findings, newObstacle("province",
			phrase.New("The province's data is out of date, or the province is suspended."),
			tasks.WhoOperator, "Run `hutong doctor`."))
	}

	return append(findings,
		explainAuthority(detail),
		explainType(licence.Type, detail),
		explainHeartbeat(detail, slices.Contains(status.Overdue, licence.Issuer)),
		explainStatus(status.DecidingStatus(licence.Issuer), status.Unlisted, detail.PositiveSince, now),
	)
}

func isAcceptedIssuer(c api.AuthorityCertificate) bool {
	return slices.Contains(c.Roles, list.RoleIssuer) && !c.Until.IsZero()
}

func explainAuthority(detail *api.AuthorityDetail) licenceFinding {
	name := fmt.Sprintf("%s (%s)", i18n.Printable(detail.Name), detail.Authority)
	isGranted := func(c api.AuthorityCertificate) bool { return isAcceptedIssuer(c) && c.Status == list.Granted }
	if slices.ContainsFunc(detail.Certificates, isGranted) {
		return licenceFinding{Check: "authority", Text: phrase.New("The authority %s is enrolled.", name)}
	}

	return newObstacle("authority",
		phrase.New("The authority %s has no granted seal, so only an earlier licence may pass.", name),
		tasks.WhoListSigners, "`hutong province anchor list` shows which anchors are suspended, withdrawn or rejected.")
}

func explainType(licenceType string, detail *api.AuthorityDetail) licenceFinding {
	hasType := func(c api.AuthorityCertificate) bool {
		return isAcceptedIssuer(c) && slices.Contains(c.Types, licenceType)
	}
	if slices.ContainsFunc(detail.Certificates, hasType) {
		return licenceFinding{Check: "type", Text: phrase.New("The type %s is granted to the authority.", licenceType)}
	}

	cause, _ := tasks.ExplainCause(tasks.CauseTypeNotGranted)
	text := phrase.New("The type %s is not granted to the authority.", licenceType)
	return newObstacle("type", text, cause.Who, cause.Remedy)
}

func explainHeartbeat(detail *api.AuthorityDetail, isOverdue bool) licenceFinding {
	const remedy = "Start the connector, or read its log: a change may be waiting for `hutong issuer confirm`."
	i := slices.IndexFunc(detail.Sources, func(s registry.SourceState) bool { return s.Overdue && !s.AsOf.IsZero() })
	switch {
	case isOverdue && i >= 0:
		text := phrase.New("The heartbeat is overdue: data source %s has not reported since %s.",
			detail.Sources[i].Name, detail.Sources[i].AsOf)
		return newObstacle("heartbeat", text, tasks.WhoAuthority, remedy)
	case isOverdue:
		text := phrase.New("The heartbeat is overdue: the authority has not finished reporting its statuses.")
		return newObstacle("heartbeat", text, tasks.WhoAuthority, remedy)
	case detail.Interval == 0:
		return licenceFinding{Check: "heartbeat", Text: phrase.New("The authority needs no heartbeat.")}
	}

	return licenceFinding{Check: "heartbeat", Text: phrase.New("The heartbeat is on time.")}
}

// explainStatus words the entry of the licence's issuer, which may be nil.
func explainStatus(entry *api.AuthorityStatus, isUnlisted bool, positiveSince, now trust.Time) licenceFinding {
	const remedyList = "Check that the connector's query returns the licence, and read its report.csv. Without a connector, an officer affirms the licence."
	isAdverse := entry != nil && entry.Status != statuslog.StatusValid
	switch {
	case isAdverse && entry.Status != statuslog.StatusExpired:
		return explainAdverseStatus(entry)
	case isAdverse, entry != nil && !entry.Expires.IsZero() && entry.Expires < now:
		return newObstacle("status", phrase.New("The licence expired at %s.", entry.Expires), "", "")
	case isUnlisted:
		return newObstacle("status",
			phrase.New("The authority has not listed the licence. Its row may be missing from the table, or new."),
			tasks.WhoAuthority, remedyList)
	case entry == nil && positiveSince > now:
		text := phrase.New("The authority has not listed the licence, so it will be indeterminate from %s.", positiveSince)
		return newObstacle("status", text, tasks.WhoAuthority, remedyList)
	case entry == nil:
		return licenceFinding{Check: "status", Text: phrase.New("The status log has nothing against the licence.")}
	}

	text := phrase.New("The status log has nothing against the licence; its status was recorded at %s.", entry.Recorded)
	return licenceFinding{Check: "status", Text: text}
}

func explainAdverseStatus(entry *api.AuthorityStatus) licenceFinding {
	_, mark, _ := strings.Cut(entry.SourceStatusCode, ":")
	cause, isKnown := tasks.ExplainCause(mark)
	isMarked := isKnown && statement.IsFromConnector(entry.SourceStatusCode)
	switch {
	case entry.LowerVersion > 0:
		text := phrase.New("Version %d of the licence is suspended, revoked or rescinded, and this version has no status.",
			entry.LowerVersion)
		return newObstacle("status", text, tasks.WhoAuthority, "An officer states the status of this version.")
	case entry.Status == statuslog.StatusInDoubt:
		cause, _ = tasks.ExplainCause(statuslog.StatusInDoubt.String())
	case entry.Status != statuslog.StatusOther || !isMarked:
		// A marker may stand for the time at which the status took effect.
		text := phrase.New("The authority has given the licence the status %s; this was recorded at %s.",
			phrase.TermOf("status", entry.Status.String()), entry.Recorded)
		return newObstacle("status", text, tasks.WhoAuthority,
			"Only the authority can change the status, if it is wrong.")
	}

	text := phrase.New("The licence is indeterminate, because %s.", phrase.Word(cause.Why))
	return newObstacle("status", text, cause.Who, cause.Remedy)
}
