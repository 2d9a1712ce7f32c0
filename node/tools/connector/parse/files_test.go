package parse

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newParserAndSealer returns a parser, and a function that seals a PDF for the parser's authority and
// returns the signed range.
func newParserAndSealer(t *testing.T) (*parser, func(pdfbuild.File) (pdfbuild.File, trust.Digest)) {
	signer := ofdtest.NewRootCA(t, "own")
	anchor := list.Anchor{
		Authority:   localAuthority,
		Roles:       []list.Role{list.RoleIssuer},
		Certificate: signer.Certificate.Raw,
	}
	p := newParserWithKeys(1)
	p.authority.Files = signedranges.NewReader([]list.Anchor{anchor}, localAuthority)
	p.store = newStore(t)

	return p, func(f pdfbuild.File) (pdfbuild.File, trust.Digest) {
		f = pdftest.Seal(t, f, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
		from, to := pdftest.ContentsRange(f.Data)
		return f, sm3.Sum(f.Data[:from], f.Data[to:])
	}
}

// A revocation must reach every file that was ever at the row's path. As the file changes, the parser
// keeps the digests of its current signed ranges and of all that it has seen there.
func TestFileAtAPath(t *testing.T) {
	type digests = []trust.Digest
	p, seal := newParserAndSealer(t)
	once, first := seal(pdftest.Document())
	twice, second := seal(once)
	thrice, third := seal(twice)
	extended := func(f pdfbuild.File) []byte { return slices.Concat(f.Data, []byte("%\n")) }
	var in source.Row
	in.Fields[source.ColumnPath] = filepath.Join(t.TempDir(), "licence.pdf")
	write := func(data []byte) func(string) error {
		return func(path string) error { return os.WriteFile(path, data, 0o600) }
	}
	keep := func(string) error { return nil }
	two := digests{first, second}
	three := digests{first, second, third}

	for _, step := range []struct {
		name         string
		change       func(path string) error
		ranges, seen digests
		bad          bool
	}{
		{name: "not yet there", change: keep, bad: true},
		{name: "issued", change: write(twice.Data), ranges: two, seen: two},
		{name: "unchanged", change: keep, ranges: two, seen: two},
		{name: "cut back and extended", change: write(extended(once)), ranges: two, seen: two, bad: true},
		{name: "altered", change: write(pdftest.AlterPageText(once.Data)), ranges: two, seen: two, bad: true},
		{name: "deleted", change: os.Remove, ranges: two, seen: two, bad: true},
		{
			name:   "replaced by an extended file",
			change: write(extended(thrice)),
			ranges: three,
			seen:   three,
			bad:    true,
		},
		{name: "replaced by a whole file", change: write(once.Data), ranges: digests{first}, seen: three},
	} {
		trusttest.Must(0, step.change(in.Fields[source.ColumnPath]))
		got := trusttest.Must(p.readSealedFile(&in))
		sameRanges := slices.Equal(got.Ranges, step.ranges) && slices.Equal(got.seenRanges, step.seen)
		if !sameRanges || got.isMissingOrAltered != step.bad {
			t.Fatalf("%s: readSealedFile() = %+v, want %v of %v, bad: %t",
				step.name, got, step.ranges, step.seen, step.bad)
		}
	}
}

func TestFileSuppliesItsIdentifier(t *testing.T) {
	id := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, "1", 1)).Text()
	otherID := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, "2", 1)).Text()
	for name, c := range map[string]struct{ inRow, inFile, want string }{
		"only in the file": {"", id, id},
		"in both":          {id, id, id},
		"they differ":      {otherID, id, otherID + " " + id},
		"irregular":        {"", "A-17", "verbatim:A-17"},
	} {
		t.Run(name, func(t *testing.T) {
			var sourceRow source.Row
			sourceRow.Fields[source.ColumnIdentifier] = c.inRow
			sourceRow.Fields[source.ColumnLicenceKey] = "1"
			sourceRow.Fields[source.ColumnStatus] = "revoked"

			var names []string
			file := &sealedFile{identifier: c.inFile}
			err := newParserWithKeys(1).expandRow(&sourceRow, file, func(r rules.Row) error {
				if r.Status == statuslog.StatusRevoked && r.Key.Kind() == statuslog.KindCredential && r.Flaw == 0 {
					names = append(names, r.Name)
				}

				return nil
			})
			if got := strings.Join(names, " "); err != nil || got != c.want {
				t.Errorf("expandRow() revokes %q, %v, want %q", got, err, c.want)
			}
		})
	}
}

// A row has only its worst flaw, so a missing file hides that the expiry date is unreadable. Such a row
// must cause no event for a file that expired on day 2, even if the event with that date is void.
func TestAnUnreadableExpiryDoesNotRenewAMissingFile(t *testing.T) {
	file := &sealedFile{isMissingOrAltered: true}
	file.Ranges = []trust.Digest{{1}}
	file.Whole = true
	var in source.Row
	in.Fields[source.ColumnStatus] = "valid"
	in.Fields[source.ColumnExpires] = "soon"
	var r rules.Row
	trusttest.Must(0, newParserWithKeys(1).expandRow(&in, file, func(parsed rules.Row) error {
		r = parsed
		return nil
	}))

	for _, void := range []bool{false, true} {
		t.Run(fmt.Sprintf("void=%t", void), func(t *testing.T) {
			s := newStore(t)
			w := s.NewBatch()
			entry := statuslog.Entry{Recorded: dayOne, Event: statuslog.Event{
				Kind:             statuslog.KindAffirmation,
				Subject:          r.Key.Subject(),
				Status:           statuslog.StatusValid,
				SourceStatusCode: statement.ConnectorCodePrefix,
				Effective:        dayOne,
			}}
			trusttest.Must(0, w.PutEntry(&entry))

			entry.Ref.Position++
			entry.Effective = onDay(1)
			entry.Expires = onDay(2)
			entry.Void = void
			trusttest.Must(0, w.PutEntry(&entry))
			trusttest.Must(0, w.Commit(false))

			v := s.NewView()
			if e := rules.Decide(&r, v.View, onDay(3)).Events; e != nil {
				t.Errorf("Decide() after an end with void = %v is %+v, want none", void, e)
			}

			v.Close()
		})
	}
}

// Verifiers look such a file up by its identifier, so the row is about a licence.
func TestUnreadableExpiryOfFileWithIdentifier(t *testing.T) {
	var in source.Row
	in.Fields[source.ColumnPath] = "licence.ofd"
	in.Fields[source.ColumnStatus] = "valid"
	in.Fields[source.ColumnExpires] = "6/30/2020"
	file := &sealedFile{identifier: licenceOf(localAuthority)}
	sorter := newStore(t).NewSorter()
	defer sorter.Close()

	var r rules.Row
	add := func(parsed rules.Row) error { return sorter.Add(&parsed) }
	trusttest.Must(0, newParserWithKeys(1).expandRow(&in, file, add))
	for group, err := range sorter.Groups(t.Context()) { // the flags must survive the encoding
		r = trusttest.Must(group, err)[0]
	}

	prev := rules.Row{Key: r.Key, Status: statuslog.StatusValid, Flaw: rules.ProblemBadTime, HasBadExpires: true}
	if next, _ := r.InheritFrom(&prev, &prev, 1); next.Flaw != rules.ProblemMalformed {
		t.Errorf("InheritFrom().Flaw = %s, want %s", next.Flaw, rules.ProblemMalformed)
	}
}
