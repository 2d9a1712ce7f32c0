package parse

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A parser converts the source rows of one read into the connector's rows.
type parser struct {
	authority    *remote.Authority
	subjectKeys  []*statuslog.SubjectKey                 // those of the authority
	subjectFuncs []func(identifier string) trust.Subject // one for each of subjectKeys
	sourceName   string
	statusWords  source.StatusWords
	zone         *time.Location
	now          time.Time
	store        *state.Store                         // for its file records
	logView      *state.View                          // nil if the log has no events
	isListed     func(authority string) (bool, error) // whether the trust list has an anchor for it

	expiryByCell map[string]trust.Time // see expiryOf
}

// parse converts a source row. It fails only on a configuration error, which is likely to affect
// every row. A problem with the row itself becomes the row's flaw. setKeyAndName must set the row's
// key and name.
func (p *parser) parse(
	sourceRow *source.Row,
	setKeyAndName func(*source.Row, *rules.Row) error,
) (r rules.Row, err error) {
	fields := &sourceRow.Fields
	if reason := fields[source.ColumnReason]; statement.CheckReason(reason) == nil { // free text is not even stored
		r.Reason = reason
	}

	status, isKnownStatus := p.parseStatus(sourceRow)
	if !isKnownStatus || sourceRow.Malformed {
		status = statuslog.StatusOther
	}

	r.Status = status
	r.SpellingChecksum = int64(sourceRow.SpellingChecksum)
	if err := setKeyAndName(sourceRow, &r); err != nil {
		return r, err
	}

	if !isKnownStatus {
		r.AddFlaw(rules.ProblemUnknownStatus)
	}

	p.parseTimes(sourceRow, &r)
	isFileOrUnnamed := r.Key.Kind() != statuslog.KindCredential
	if isFileOrUnnamed && !p.wouldNodeAccept(r) { // the node would refuse the whole batch
		r.AddFlaw(rules.ProblemMalformed)
	}

	dropUntrustedStatus(&r)
	if r.IsUnnamed() {
		r.SpellingChecksum = 1 // for such rows it is a count, which rules.MergeRows adds up
	}

	return r, nil
}

// dropUntrustedStatus gives r the status "other" if a flaw leaves its own in doubt. The licence then does not pass, but
// is not ended for good either. An unnamed row causes no event, so it keeps its status for the report.
func dropUntrustedStatus(r *rules.Row) {
	if !r.Flaw.LeavesStatusUnknown() {
		return
	}

	r.EffectiveAt = 0
	r.Reason = ""
	if !r.IsUnnamed() {
		r.Status = statuslog.StatusOther
	}
}

// parseStatus returns the status of a source row, and reports whether it is known. It never returns
// statuslog.StatusExpired. A row that says so counts as valid if its expiry date has passed, and otherwise as unknown.
func (p *parser) parseStatus(sourceRow *source.Row) (_ statuslog.Status, isKnown bool) {
	status, isKnown := p.statusWords.Parse(sourceRow.Fields[source.ColumnStatus])
	switch {
	case status != statuslog.StatusExpired:
		return status, isKnown
	case sourceRow.HasExpired(p.zone, p.now): // the date ends the licence, and a later one renews it
		return statuslog.StatusValid, true
	}

	return statuslog.StatusOther, false // the word contradicts the date
}

// wouldNodeAccept reports whether a node would accept the event of r.
func (p *parser) wouldNodeAccept(r rules.Row) bool {
	e := r.ToEvent(r.Key.Subject(), trust.TimeOf(p.now))
	b := statuslog.Batch{
		Province:  p.authority.Province,
		Authority: p.authority.Authority,
		Number:    1,
		Time:      e.Effective,
		Events:    []statuslog.Event{e},
	}
	return b.Check() == nil
}

// setKeyAndName sets the key and the name of r. The identifier takes precedence, because it reaches
// every form of a licence. A row without a usable name is marked as unnamed, which is not an error.
func (p *parser) setKeyAndName(sourceRow *source.Row, r *rules.Row) error {
	fields := &sourceRow.Fields
	var subject trust.Subject
	r.Name = cmp.Or(
		fields[source.ColumnIdentifier],
		fields[source.ColumnHandle],
		fields[source.ColumnSubject],
		fields[source.ColumnLicenceKey],
	)
	switch {
	case identifier.IsLocalName(fields[source.ColumnIdentifier]):
		return statement.ErrLocalNumber
	case fields[source.ColumnIdentifier] != "" && len(p.subjectKeys) == 0:
		return route.ErrNoSubjectKey
	case fields[source.ColumnIdentifier] != "":
		var err error
		if subject, err = p.resolveIdentifier(r); err != nil {
			return err
		}
	case fields[source.ColumnHandle] != "":
		subject, _ = route.SubjectFromHandle(sheet.Compact(r.Name)) // zero after an error
	default:
		err := subject.UnmarshalText([]byte(sheet.Word(fields[source.ColumnSubject])))
		if err != nil {
			subject = trust.Subject{}
		}
	}

	r.Key = rules.NewRowKey(statuslog.KindCredential, subject)
	if subject.IsZero() {
		r.HasEmptyName = !namesLicence(sourceRow) && !sourceRow.Malformed
		markUnnamed(r, sourceRow)
	}

	return nil
}

// markUnnamed makes r a row that names no licence, and so appears only in the report. A long name is truncated, and
// an empty one is replaced by the line number. The key is a digest of the name and the status, so that equal rows
// share a line of the report.
func markUnnamed(r *rules.Row, sourceRow *source.Row) {
	r.Name = fmt.Sprintf("%.256s", r.Name)
	if r.Name == "" && sourceRow.Line > 0 {
		r.Name = "#" + strconv.Itoa(sourceRow.Line)
	}

	r.Key = rules.NewRowKey(0, trust.Subject(sm3.Sum([]byte{byte(r.Status)}, []byte(r.Name))))
	r.Flaw = cmp.Or(r.Flaw, rules.ProblemNoLicence)
}

// isPrintedNumber reports whether a value in the identifier column is really a 证照编号. Even a 证照标识
// that breaks the standard has dots between its parts.
func isPrintedNumber(text string) bool {
	name := sheet.Compact(strings.TrimPrefix(text, identifier.VerbatimPrefix))
	if sheet.IsRoundedNumber(name) { // its dot is a decimal point, and no credential carries it
		return true
	}

	return text != "" && !isVerbatim(text) && !strings.Contains(name, ".")
}

// resolveIdentifier takes the identifier in r.Name, and returns its subject under the oldest subject key; see "Several
// keys" in docs/formats/writers.md. The result is zero if the identifier names no credential of this authority.
//
// It also normalises r.Name, and sets r.Version, r.Subjects and any flaw of the identifier.
func (p *parser) resolveIdentifier(r *rules.Row) (trust.Subject, error) {
	licence, name, isParsed := statustable.ParseIdentifier(r.Name)
	r.Name = name
	r.Version = licence.Version
	if !isParsed {
		return p.resolveIrregularIdentifier(r), nil
	}

	if licence.Issuer != p.authority.Authority {
		isOtherAuthority, err := p.isListed(licence.Issuer)
		if err != nil {
			return trust.Subject{}, err
		}

		if isOtherAuthority {
			r.Flaw = rules.ProblemOtherAuthority
			return trust.Subject{}, nil
		}

		if licence.IsStandard() && !isVerbatim(r.Name) { // the unknown issuer may be a typing error
			r.Flaw = rules.ProblemOddIdentifier
		}
	}

	return p.setSubjects(r, p.authority.Shared.CodeTypes[licence.Type]), nil
}

// resolveIrregularIdentifier is resolveIdentifier for an identifier that breaks the standard. That may be mistyped, but
// is still used if a credential could carry it.
func (p *parser) resolveIrregularIdentifier(r *rules.Row) trust.Subject {
	bareName := strings.TrimPrefix(r.Name, identifier.VerbatimPrefix)
	hasUsableCharacters := identifier.Check(identifier.VerbatimPrefix+bareName) == nil
	if !hasUsableCharacters || isPrintedNumber(r.Name) { // a revocation under it would reach no credential
		return trust.Subject{}
	}

	if statement.HasUnderivableLowerVersions(r.Name) {
		r.Flaw = rules.ProblemLowerVersions
	} else if !isVerbatim(r.Name) {
		r.Flaw = rules.ProblemOddIdentifier
	}

	const isIssuedAsCode = false // the type is unknown
	return p.setSubjects(r, isIssuedAsCode)
}

// isVerbatim reports whether name has the prefix by which an authority says that an odd identifier is right.
func isVerbatim(name string) bool { return strings.HasPrefix(name, identifier.VerbatimPrefix) }

// setSubjects returns the subject of r.Name under the oldest subject key. If there are several keys, it also sets
// r.Subjects, starting with the one that a first event must use: the oldest for a type that is issued as a QR code,
// and otherwise the current one.
func (p *parser) setSubjects(r *rules.Row, isIssuedAsCode bool) trust.Subject {
	if len(p.subjectKeys) == 1 {
		return p.subjectFuncs[0](r.Name)
	}

	for _, subjectOf := range p.subjectFuncs {
		r.Subjects = append(r.Subjects, subjectOf(r.Name))
	}

	oldestSubject := r.Subjects[len(p.subjectKeys)-1]
	if isIssuedAsCode {
		slices.Reverse(r.Subjects)
	}

	return oldestSubject
}
