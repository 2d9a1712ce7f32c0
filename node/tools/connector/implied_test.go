//go:build integration

package connector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func (o *office) version(n, version int) string {
	return must(identifier.NewLicence(licenceType, o.Code, fmt.Sprint(n), version)).Text()
}

// load compares lines as the whole table, twice. The second pass must send nothing.
func (o *office) load(sent int, lines ...string) {
	o.Helper()
	o.export(lines...)
	o.once(sent, false)
	o.once(0, false)
}

// export makes lines the source.
func (o *office) export(lines ...string) {
	o.cfg.Source = source.File{Content: strings.NewReader(strings.Join(lines, "\n")), ExportedAt: time.Now()}
}

// wantNamed checks pairs of a name and its status.
func (o *office) wantNamed(pairs ...string) {
	o.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := o.status(pair[0]); got != pair[1] {
			o.Errorf("%s is %s, want %s", pair[0], got, pair[1])
		}
	}
}

// folded returns the state that the log has for a licence or a file.
func (o *office) folded(kind statuslog.Kind, subject trust.Subject) statuslog.State {
	var entries []statuslog.Entry
	for _, b := range must(o.node.AuthorityBatches(o.Context(), o.Token, "")).Batches {
		entries = append(entries, slices.DeleteFunc(must(b.Entries()), func(e statuslog.Entry) bool {
			return e.Kind != kind || (!subject.IsZero() && e.Subject != subject)
		})...)
	}

	return statuslog.Fold(entries, trust.TimeOf(time.Now())+1)
}

func (o *office) subject(name string) trust.Subject {
	return must(o.node.LookupStatus(o.Context(), o.Token, api.StatusRequest{
		Province:   province,
		Identifier: name,
	})).Subject
}

func TestImpliedRows(t *testing.T) {
	w := newWorld(t, config.Rate{}, 0)
	for name, test := range map[string]func(*office){
		"lower versions":   lowerVersions,
		"ends":             ends,
		"linked files":     linkedFiles,
		"many ends":        manyEnds,
		"a person's end":   personsEnd,
		"deleted versions": deletedVersions,
		"replacements":     replacements,
		"odd versions":     oddVersions,
	} {
		t.Run(name, func(t *testing.T) { test(w.fileOffice(t)) })
	}
}

func lowerVersions(o *office) {
	rows := []string{
		"identifier,status,effective",
		o.version(0, 2) + ",revoked,",
		o.version(1, 1) + ",valid,",
		o.version(1, 2) + ",valid,",
		o.version(2, 1) + ",cancelled,",
		o.version(2, 2) + ",valid,",
		o.version(3, 1) + ",valid,",
		o.version(3, 2) + ",valid,2999-01-01",
		o.version(4, 2) + ",not-active,",
	}
	for n := 10; n < 40; n++ { // more than the limit
		rows = append(rows, o.version(n, 3)+",valid,")
	}

	o.load(97, rows...)
	o.want("superseded superseded cancelled - -")
	o.wantNamed(o.version(1, 2), "valid", o.version(2, 2), "valid", o.version(10, 2), "superseded")
	o.wantReport()

	for n := 10; n < 40; n++ { // a wrong query
		rows[n-1] = o.version(n, 4) + ",valid,"
	}

	o.export(rows...)
	o.once(60, true) // the new versions, and a hold mark for each old one
}

// replacements has new versions of licences against which an officer has stated something.
func replacements(o *office) {
	byHand := func(name, status string) {
		in := api.Events{Authority: o.Code, Events: []api.Event{{Identifier: name, Status: status}}}
		must(o.node.PushEvents(o.Context(), o.Token, in))
	}

	byHand(o.version(0, 1), "suspended")
	byHand(o.version(1, 1), "revoked")
	rows := []string{
		"identifier,status,expires,digest",
		o.version(0, 2) + ",superseded,,",
		o.version(0, 3) + ",valid,长期,range:" + trust.Digest{1}.String(),
		o.version(1, 2) + ",valid,,",
	}
	o.load(0, rows...)
	o.wantNamed(o.version(0, 1), "suspended", o.version(0, 3), "in-doubt", o.version(1, 2), "in-doubt")
	o.wantReport("by-person")

	byHand(o.version(0, 3), "valid")
	subject := o.subject(o.version(1, 2)) // by its identifier, the node would supersede version 1
	reinstatement := api.Events{Authority: o.Code, Events: []api.Event{{Subject: &subject, Status: "valid"}}}
	must(o.node.PushEvents(o.Context(), o.Token, reinstatement))
	o.load(1, rows...) // the affirmation
	o.wantReport()

	// The officer is asked only once, even if the row is missing for a while.
	o.load(1, rows[:3]...)
	o.load(1, rows...)
	o.wantNamed(o.version(1, 2), "valid")
}

// oddVersions has a second version whose check character is wrong, so that the first cannot be derived.
func oddVersions(o *office) {
	odd := o.version(0, 2)
	odd = odd[:len(odd)-1]
	if strings.HasSuffix(o.version(0, 2), "0") {
		odd += "1"
	} else {
		odd += "0"
	}

	// The only row, and still no mass of bad ones.
	o.load(0, "identifier,status", identifier.VerbatimPrefix+odd+",valid")
	o.wantReport("lower-versions")
	o.loseState()
	o.load(0, "identifier,status", odd+",valid", o.id(1)+",valid")
	o.wantReport("lower-versions")
	if !strings.Contains(o.log.String(), "lower versions cannot be derived") {
		o.Errorf("the log = %q, want a warning of the lower versions", &o.log)
	}
}

// A lower version whose row is gone must not pass after a correction, even if the higher one is
// gone too.
func deletedVersions(o *office) {
	const header = "identifier,status"
	other := o.id(1) + ",valid"
	o.load(1, header, other, o.id(0)+",revoked")
	revocation := o.folded(statuslog.KindCredential, o.subject(o.id(0))).Entry.Ref
	o.load(1, header, other, o.version(0, 2)+",valid")
	subject := o.subject(o.id(0)) // by its identifier, the node would keep it superseded
	correction := api.Event{Subject: &subject, Status: "valid", Corrects: new(api.Position(revocation))}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{correction}}))
	o.load(2, header, other)
	o.wantNamed(o.id(0), "other", o.version(0, 2), "other")
}

func ends(o *office) {
	soon := time.Now().Add(time.Hour).UTC().Truncate(time.Minute).Add(time.Second).Format(time.RFC3339)
	load := func(sent int, ends ...string) {
		o.Helper()
		rows := []string{"identifier,status,有效期至"}
		for n, end := range ends {
			rows = append(rows, o.id(n)+",valid,"+end)
		}

		o.load(sent, rows...)
	}

	want := func(n int, want string) {
		o.Helper()
		got := o.folded(statuslog.KindCredential, o.subject(o.id(n))).Expires
		if got.IsZero() != (want == "") || (want != "" && got.String() != want) {
			o.Errorf("the end of licence %d = %s, want %q", n, got, want)
		}
	}

	load(3, "2020-01-01 00:00:00", "2020-01-01", soon, "2999-01-01", "长期")
	o.want("expired expired valid - -")
	want(0, "2020-01-01T15:59:59Z")
	want(2, soon)
	load(3, "2999-01-01", "长期", "unreadable", "2998-01-01", "")
	o.want("valid valid other - -")
	want(0, "2999-01-01T15:59:59Z")
	want(1, "")
	want(2, soon)
	load(2, "2021-01-01", "长期", soon, "2998-01-01", "")
	if got := o.folded(statuslog.KindCredential, o.subject(o.id(0))).Expires; got > trust.TimeOf(time.Now())+1 {
		o.Errorf("the end after a renewal was taken back = %s, want now", got)
	}
}

// withEnd returns a table of n valid rows that end together.
func (o *office) withEnd(n int, end string) []string {
	rows := []string{"identifier,status,expires"}
	for i := range n {
		rows = append(rows, o.id(i)+",valid,"+end)
	}

	return rows
}

func manyEnds(o *office) {
	held := func(end string, markCount int) {
		o.Helper()
		o.export(o.withEnd(30, end)...)
		o.once(markCount, true)
	}

	o.load(30, o.withEnd(30, "2020-01-01")...)
	held("长期", 0)
	o.loseState()
	o.load(30, o.withEnd(30, "2999-01-01")...)
	held("2020-01-01", 30)
}

func personsEnd(o *office) {
	o.load(0, o.withEnd(1, "2998-01-01")...)
	now := trust.TimeOf(time.Now())
	ending := api.Event{Identifier: o.id(0), Status: "valid", Effective: new(now - 7200), Expires: now - 3600}
	must(o.node.PushEvents(o.Context(), o.Token, api.Events{Authority: o.Code, Events: []api.Event{ending}}))
	o.load(0, o.withEnd(1, "2998-01-01")...)
	o.want("expired")
	o.wantReport("by-person")
	o.load(0, o.withEnd(1, "2999-01-01")...)
	o.want("expired")

	o.load(0, o.withEnd(1, "2020-01-01")...)
	o.load(1, o.withEnd(1, "2999-01-01")...)
	o.want("valid")
	o.wantReport()
}

func linkedFiles(o *office) {
	file := o.pdf(1)
	path := filepath.Join(o.TempDir(), "1.pdf")
	must(0, os.WriteFile(path, file.Data, 0o600))
	o.load(1, "licence,file,status,expires", "1,"+path+",valid,长期")
	o.load(2, "identifier,file,status,expires", o.id(1)+","+path+",valid,长期")
	if got := o.folded(statuslog.KindAffirmation, trust.Subject{}).Licence; got == nil || *got != o.subject(o.id(1)) {
		o.Errorf("the file is linked to %v, want its licence", got)
	}

	o.want("- valid")
	o.wantVerdict("valid", file)
	o.state(1, "revoked")
	o.load(0, "identifier,file,status,expires", o.id(1)+","+path+",valid,长期")
	o.wantVerdict("credential-revoked", file)
}

// versions follows changes, which show the row of one version without the other.
func versions(o *office) {
	o.database.Query = "SELECT id AS identifier, zt AS status, changed FROM " + o.table
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, done := o.open()
	must(c.RunPass(o.Context()))
	o.sql("INSERT INTO $T VALUES (0, '%s', '正常', CURRENT_TIMESTAMP(6))", o.version(0, 2))
	must(c.RunPass(o.Context()))
	o.sql("UPDATE $T SET changed = %s", unknownTime)
	o.set("注销", fmt.Sprintf("id = '%s'", o.id(0)))
	must(c.RunPass(o.Context()))
	done()
	o.once(0, false)
	o.wantNamed(o.id(0), "superseded", o.version(0, 2), "valid")
	o.wantReport()
}
