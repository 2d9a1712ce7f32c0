package authority

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/report"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// numberedRows returns the lines from first to last. In the pattern, $ID stands for the identifier of
// the licence with that number, $FILE for the digest of a file, and $N for the number itself.
func numberedRows(first, last int, pattern string) string {
	var lines strings.Builder
	for n := first; n <= last; n++ {
		id := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, fmt.Sprint(n), 1)).Text()
		replacer := strings.NewReplacer("$ID", id, "$FILE", rangeText(byte(n)), "$N", fmt.Sprint(n))
		lines.WriteString(replacer.Replace(pattern) + "\n")
	}

	return lines.String()
}

func exportOf(header, rows string) source.File {
	return source.File{Content: strings.NewReader(header + "\n" + rows), ExportedAt: time.Now()}
}

// loadAndConfirm performs a first load, and confirms it if necessary.
func (n *offlineAuthority) loadAndConfirm(file source.File) {
	n.syncFile(file)
	if n.hold != nil {
		trusttest.Must(0, report.Confirm(n.folder.Dir(), n.hold.Code))
		n.syncFile(file)
	}
}

// summary says whether the last pass has left the authority "running", "holding" some licences, or
// "stopped" without a heartbeat. The number of events of each kind follows.
func (n *offlineAuthority) summary() string {
	text := "stopped"
	if n.hold == nil {
		text = "running"
	} else if n.hold.Contained {
		text = "holding"
	}

	counts := map[string]int{}
	for _, event := range n.sent {
		counts[event]++
	}

	for _, event := range slices.Compact(slices.Clone(n.sent)) {
		text += fmt.Sprintf(", %d %s", counts[event], event)
	}

	return text
}

func (n *offlineAuthority) assertSummary(step string, file source.File, want string) {
	n.t.Helper()
	n.syncFile(file)
	if got := n.summary(); got != want {
		n.t.Fatalf("after %s: %s, want %s; the hold is %+v", step, got, want, n.hold)
	}
}

// Each table has 60 rows and a daily limit of 2. If wantRepaired is set, the first export then returns.
func TestWhenTheHeartbeatStops(t *testing.T) {
	const (
		dated     = "identifier,status,changed"
		valid     = "$ID,正常,2020-01-01"
		cancelled = "$ID,注销,2020-01-01"
		garbled   = "$ID,??,2020-01-01"
		paper     = ",正常,2020-01-01"
		odd       = "1.2.X$N,正常,2020-01-01"

		files     = "licence,digest,status,expires"
		validFile = "$N,$FILE,正常,2999-01-01"
	)
	rows := numberedRows
	allValid := rows(1, 60, valid)
	mostlyCancelled := rows(1, 20, valid) + rows(21, 60, cancelled)
	undated := rows(1, 1, "$ID,暂扣") + rows(2, 59, "$ID,正常") + rows(60, 60, "$ID,注销")

	for name, test := range map[string]struct{ header, before, after, want, wantRepaired string }{
		"cancelled rows are archived": {dated, mostlyCancelled, rows(1, 20, valid), "running", "running"},
		"cancelled rows get a new word": {
			dated, mostlyCancelled, rows(1, 20, valid) + rows(21, 60, garbled), "running", "running",
		},
		"an export that never ends with a line break is archived": {
			dated, strings.TrimSpace(mostlyCancelled), strings.TrimSpace(rows(1, 20, valid)), "running", "running",
		},
		"an export of only cancelled rows is truncated": {
			dated, rows(1, 60, cancelled), rows(1, 10, cancelled), "running", "running",
		},
		"cancelled rows get a new word, and one more is cancelled": {
			dated, mostlyCancelled, rows(1, 19, valid) + rows(20, 60, garbled), "running, 1 other", "running, 1 valid",
		},
		"paper licences move to other lines while licences are replaced": {
			dated,
			rows(1, 30, valid+"\n"+paper),
			rows(70, 70, valid) + rows(1, 25, valid+"\n"+paper) + rows(61, 65, valid+"\n"+paper),
			"running, 5 other",
			"",
		},
		"two statuses are garbled": {
			dated, allValid, rows(1, 2, garbled) + rows(3, 60, valid), "running, 2 other", "running, 2 valid",
		},
		"half the statuses are garbled": {
			dated, allValid, rows(1, 30, garbled) + rows(31, 60, valid), "holding, 30 other", "running, 30 valid",
		},
		"most statuses are garbled": {
			dated, allValid, rows(1, 31, garbled) + rows(32, 60, valid), "stopped", "running",
		},
		"a mostly cancelled table is garbled": {dated, mostlyCancelled, rows(1, 60, garbled), "stopped", "running"},
		"a garbled export has a revocation": {
			dated, allValid, rows(1, 59, garbled) + rows(60, 60, cancelled), "stopped, 1 cancelled", "running",
		},
		"a history table contradicts ten rows": {
			dated, allValid, allValid + rows(1, 10, cancelled), "holding, 10 other", "running, 10 valid",
		},
		"the times of change get a new format": {dated, allValid, rows(1, 60, "$ID,正常,1-JAN-20"), "running", "running"},
		"many paper licences are added": {
			dated, allValid, allValid + rows(61, 200, paper), "running", "running",
		},
		"new licences have odd identifiers": {dated, allValid, allValid + rows(61, 200, odd), "running", ""},
		"the export is truncated":           {dated, mostlyCancelled, rows(1, 17, valid), "stopped", "running"},
		"odd identifiers are truncated":     {dated, rows(1, 60, odd), rows(1, 50, odd), "stopped", "running"},
		"the export ends inside a cancelled row": {
			dated, mostlyCancelled, rows(1, 20, valid) + strings.TrimSpace(rows(21, 21, cancelled)),
			"running", "running",
		},
		"a restore loses a suspension and an odd identifier": {
			"identifier,status",
			rows(1, 1, "1.2.X$N,暂扣") + rows(2, 60, "1.2.X$N,正常"),
			rows(1, 59, "1.2.X$N,正常"),
			"holding, 1 other",
			"",
		},
		"bad rows accompany a cancellation": {
			dated,
			allValid,
			rows(1, 5, garbled) + rows(6, 59, valid) + rows(60, 60, cancelled),
			"holding, 1 cancelled, 5 other",
			"",
		},
		"ten identifiers are garbled": {
			dated, allValid, rows(1, 50, valid) + rows(51, 60, odd), "stopped", "running",
		},
		"ten identifiers get the same placeholder": {
			dated, allValid, rows(1, 50, valid) + rows(51, 60, "无,正常,2020-01-01"), "stopped", "running",
		},
		"a revocation has a printed number": {dated, allValid, allValid + "沪字1号,吊销,", "running", "running"},
		"a suspension ends, and a row is archived": {
			"identifier,status", undated, rows(1, 59, "$ID,正常"), "running, 1 valid", "",
		},
		"a restore loses a suspension and a licence": {
			"identifier,status", undated, rows(1, 58, "$ID,正常"), "holding, 1 other", "running, 1 valid",
		},
		"files are renewed while others are archived": {
			files,
			rows(1, 40, validFile) + rows(41, 60, "$N,$FILE,注销,"),
			rows(1, 30, validFile) + rows(61, 70, validFile),
			"running, 10 affirmation-valid+end, 10 file-other",
			"",
		},
		"the dates of all files are garbled": {
			files, rows(1, 60, validFile), rows(1, 60, "$N,$FILE,正常,####"), "stopped", "running",
		},
		"the dates of all files are empty": {
			files, rows(1, 60, validFile), rows(1, 60, "$N,$FILE,正常,"), "stopped", "running",
		},
		"the dates of half the files are garbled": {
			files,
			rows(1, 60, validFile),
			rows(1, 30, validFile) + rows(31, 60, "$N,$FILE,正常,####"),
			"holding, 30 file-other",
			"running, 30 file-valid",
		},
		"many new files have garbled dates": {
			files,
			rows(1, 60, validFile),
			rows(1, 60, validFile) + rows(61, 200, "$N,$FILE,正常,####"),
			"holding, 140 file-other",
			"",
		},
		"a third of the rows with files and identifiers are garbled": {
			"identifier,digest,status,expires",
			rows(1, 60, "$ID,$FILE,正常,长期"),
			rows(1, 40, "$ID,$FILE,正常,长期") + rows(41, 60, "$ID,$FILE,??,长期"),
			"holding, 20 file-other, 20 other",
			"running, 20 file-valid, 20 valid",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			n.loadAndConfirm(exportOf(test.header, test.before))
			n.assertSummary("the change", exportOf(test.header, test.after), test.want)

			state, _, _ := strings.Cut(test.want, ",")
			n.assertSummary("the same export again", exportOf(test.header, test.after), state)
			if test.wantRepaired != "" {
				n.assertSummary("the repair", exportOf(test.header, test.before), test.wantRepaired)
			}
		})
	}
}

func TestConfirmationLeavesBadRowsMarked(t *testing.T) {
	export := func(word string) source.File {
		return exportOf("identifier,status,changed", numberedRows(1, 5, "$ID,"+word+",2020-01-01"))
	}

	for word, want := range map[string]string{"正常": "running, 5 valid", "吊销": "holding"} {
		t.Run(word, func(t *testing.T) {
			n := newOffline(t)
			n.loadAndConfirm(export("正常"))
			n.assertSummary("the new word", export("歇业"), "holding, 5 other")

			trusttest.Must(0, report.Confirm(n.folder.Dir(), n.hold.Code))
			n.assertSummary("the confirmation", export("歇业"), "running")
			n.assertSummary("the next export", export("歇业"), "running")
			n.assertSummary("the repair", export(word), want)
		})
	}
}

// The table has no times, so only its other rows tell a repair from a restore.
func TestRepairOrRestoreAfterConfirmedBadRows(t *testing.T) {
	export := func(rows string) source.File { return exportOf("identifier,status", rows) }
	allValid := numberedRows(1, 60, "$ID,正常")
	withNewWord := numberedRows(1, 10, "$ID,停业") + numberedRows(11, 60, "$ID,正常")
	for name, test := range map[string]struct{ after, want string }{
		"a repair":                       {allValid, "running, 10 valid"},
		"a restore that loses a licence": {numberedRows(1, 59, "$ID,正常"), "holding, 1 other"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			n.loadAndConfirm(export(allValid))
			n.assertSummary("the new word", export(withNewWord), "holding, 10 other")
			trusttest.Must(0, report.Confirm(n.folder.Dir(), n.hold.Code))
			n.assertSummary("the confirmation", export(withNewWord), "running")
			n.assertSummary(name, export(test.after), test.want)
		})
	}
}

func TestRepairBesideARenewalNeedsNoOfficer(t *testing.T) {
	const valid = "$N,$FILE,正常,长期"
	export := func(rows string) source.File { return exportOf("licence,digest,status,expires", rows) }
	n := newOffline(t)
	n.loadAndConfirm(export(numberedRows(1, 60, valid)))

	garbled := numberedRows(1, 2, "$N,$FILE,??,长期") + numberedRows(3, 60, valid)
	n.assertSummary("two bad rows", export(garbled), "running, 2 file-other")

	renewed := numberedRows(1, 59, valid) + numberedRows(61, 61, valid)
	n.assertSummary("the repair", export(renewed), "running, 1 affirmation-valid, 1 file-other, 2 file-valid")
}

func TestRepairedTimeOfChangeEndsASuspension(t *testing.T) {
	export := func(firstRow string) source.File {
		rows := numberedRows(1, 1, firstRow) + numberedRows(2, 9, "$ID,正常,2020-01-01")
		return exportOf("identifier,status,changed", rows)
	}

	n := newOffline(t)
	n.loadAndConfirm(export("$ID,暂扣,2020-01-01"))
	n.assertSummary("an unreadable time", export("$ID,正常,####"), "running")
	n.assertSummary("the repair", export("$ID,正常,2021-01-01"), "running, 1 valid")
}

// A polledTable returns all its rows to an incremental read too.
type polledTable struct{ source.File }

func (p polledTable) Read(ctx context.Context, at time.Time, visit func(*source.Row) error) (source.ReadResult, error) {
	result, err := p.File.Read(ctx, at, visit)
	result.SupportsIncremental = true
	return result, err
}

// A poll sees only the new names. If it accepted them, they would later make up for the missing rows.
func TestPollFindsGarbledIdentifiers(t *testing.T) {
	n := newOffline(t)
	for _, step := range []struct{ row, want string }{{"$ID,正常", "running"}, {"1.2.X$N,正常", "stopped"}} {
		n.source = polledTable{exportOf("identifier,status", numberedRows(1, 10, step.row))}
		trusttest.Must(0, n.refreshTableCopy())
		trusttest.Must(0, n.reconcile(t.Context(), nil))
		if got := n.summary(); got != step.want {
			t.Fatalf("after rows like %s: %s, want %s", step.row, got, step.want)
		}
	}
}

func TestCancelledFileOfUnlistedSigner(t *testing.T) {
	sealAs := func(authority string) []byte {
		value := ofdtest.Value{Signer: ofdtest.NewAuthority(t, authority).Signer}
		return pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	}

	for name, file := range map[string][]byte{
		"a renewed seal":               sealAs(localAuthority),
		"a platform's seal":            sealAs(unlistedAuthority),
		"a different authority's seal": sealAs(listedAuthority),
		"an altered file":              pdftest.AlterPageText(sealAs(localAuthority)),
	} {
		t.Run(name, func(t *testing.T) {
			n := newOffline(t)
			n.info.Files = signedranges.NewReader(nil, localAuthority)
			path := filepath.Join(t.TempDir(), "permit.pdf")
			trusttest.Must(0, os.WriteFile(path, file, 0o600))

			const header = "licence,digest,file,status,expires"
			rows := numberedRows(1, 5, "$N,$FILE,,正常,长期")
			n.loadAndConfirm(exportOf(header, rows))
			n.assertSummary("the new row", exportOf(header, rows+"6,,"+path+",注销,"), "running")
			if got := n.problems(); !slices.Contains(got, "[unreadable-file]") {
				t.Errorf("problems = %v, want unreadable-file", got)
			}

			v := n.store.NewView()
			defer v.Close()

			if !v.IsEmpty(state.TableFiles) {
				t.Error("the unreadable file is cached")
			}
		})
	}
}
