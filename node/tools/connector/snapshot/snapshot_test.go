package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const licenceType = "11100000MB03271699001"

func licenceOf(issuer string) string {
	return trusttest.Must(identifier.NewLicence(licenceType, issuer, "1", 1)).Text()
}

// The authorities of a store. The last is in the trust list, but has no profile.
var (
	firstCode      = trusttest.AuthorityCode("310000", 1)
	secondCode     = trusttest.AuthorityCode("310000", 2)
	withoutProfile = trusttest.AuthorityCode("310000", 3)
)

// newRouter returns the router of a store with two connected authorities.
func newRouter() *StoreRouter {
	return NewStoreRouter(StoreConfig{
		Zone:        trust.ChinaZone,
		IsConnected: func(code string) bool { return code == firstCode || code == secondCode },
		IsListed:    func(_ context.Context, code string) (bool, error) { return code == withoutProfile, nil },
	})
}

func readExport(t *testing.T, export string, router Router) *Snapshot {
	r := Reader{
		Source:  source.File{Content: strings.NewReader(export), ExportedAt: time.Now()},
		Zone:    trust.ChinaZone,
		TempDir: t.TempDir(),
		OnRead:  func(int, int) {},
	}
	s := r.Read(t.Context(), time.Time{}, router)
	t.Cleanup(s.Close)
	return s
}

func readStore(t *testing.T, export string) (*Snapshot, *StoreRouter) {
	router := newRouter()
	return readExport(t, export, router), router
}

// identityNumberThatPassesForCreditCode returns a made-up number with a check character that suits both.
func identityNumberThatPassesForCreditCode() string {
	for i := 0; ; i++ {
		number := fmt.Sprintf("110101198001%02d%04d", 1+i/10_000, i%10_000)
		_, citizenErr := identifier.ParseCitizenNumber(number)
		if _, err := identifier.ParseUSCC(number); err == nil && citizenErr == nil {
			return number
		}
	}
}

func TestWhoseRowIsIt(t *testing.T) {
	const stray = "stray "
	unlisted := trusttest.AuthorityCode("310000", 4)
	for _, test := range []struct{ name, identifier, column, want string }{
		{"both agree", licenceOf(firstCode), firstCode, firstCode},
		{"the column names a successor", licenceOf(firstCode), secondCode, firstCode},
		{"the column is empty", licenceOf(firstCode), "", firstCode},
		{"a space in the identifier", strings.Replace(licenceOf(firstCode), ".", " .", 1), secondCode, firstCode},
		{"full-width dots and no column", strings.ReplaceAll(licenceOf(firstCode), ".", "．"), "", firstCode},
		{"an irregular identifier", "verbatim:N1", secondCode, secondCode},
		{"a padded code in lower case", "", strings.ToLower(secondCode[:9] + "　" + secondCode[9:]), secondCode},
		{"the issuer is not in the trust list", licenceOf(unlisted), secondCode, secondCode},
		{"the issuer has no profile", licenceOf(withoutProfile), secondCode, stray + withoutProfile},
		{"an unlisted issuer and no column", licenceOf(unlisted), "", stray + unlisted},
		{"the column has no profile", "", withoutProfile, stray + withoutProfile},
		{"nothing names an authority", "", "", stray},
		{"a name in the column", "", "张三", stray},
		{"an identity number in the column", "", identityNumberThatPassesForCreditCode(), stray},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, router := readStore(t, "identifier,authority,status\n"+test.identifier+","+test.column+",valid\n")
			got := slices.Collect(maps.Keys(s.shares))
			for _, count := range router.Strays() {
				got = append(got, stray+count.Authority)
			}

			if s.Err != nil || !slices.Equal(got, []string{test.want}) {
				t.Errorf("the row goes to %q, %v, want %q", got, s.Err, test.want)
			}
		})
	}
}

func TestStraysAreCountedByStatus(t *testing.T) {
	_, router := readStore(t, "handle,authority,status\n1,,正常\n2,张三,吊销\n3,,gibberish\n4,,正常,an extra cell\n")
	if want := []StrayCount{{Rows: 4, Valid: 1}}; !slices.Equal(router.Strays(), want) {
		t.Errorf("strays = %+v, want %+v", router.Strays(), want)
	}
}

func TestUnusableTableOfStore(t *testing.T) {
	for _, test := range []struct {
		name, export string
		want         error
	}{
		{"no column for the authority", "handle,status\n1,正常\n", errNoAuthorityColumn},
		{"no such member in JSON", `{"handle":"1","status":"正常"}` + "\n", errNoAuthorityColumn},
		{"the member in one JSON line", `{"authority":null}` + "\n" + `{"handle":"1"}` + "\n", nil},
		{"cut off in a line", "handle,authority,status\n1,,正常\n2,,", errTruncatedExport},
		{"empty", "", nil},
	} {
		s, _ := readStore(t, test.export)
		if !errors.Is(s.Err, test.want) {
			t.Errorf("%s: Read() = %v, want %v", test.name, s.Err, test.want)
		}
	}
}

func TestLatestChangeIgnoresBadTimes(t *testing.T) {
	times := []string{"2020-01-01 08:00:00", "2999-01-01 08:00:00", "soon", "2021-01-01 08:00:00", "2019-01-01"}
	export := "handle,authority,status,changed\n1,,正常," + strings.Join(times, "\n1,,正常,") + "\n"
	s, _ := readStore(t, export)
	if got, want := time.UnixMicro(s.LatestChangeAt), time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC); !got.Equal(want) {
		t.Errorf("latest time of change = %s, want %s", got, want)
	}
}

// The shares are large enough to be interleaved in the temporary file.
func TestSharesKeepTheirRows(t *testing.T) {
	export := "handle,authority,status,changed\n"
	want := map[string][]string{}
	for i := range 2000 {
		code := []string{firstCode, secondCode}[i%2]
		export += fmt.Sprintf("handle %d,%s,正常,\n", i, code)
		want[code] = append(want[code], fmt.Sprintf("line %d: handle %d 正常 true false", i+2, i))
	}

	export += "last," + firstCode + ",吊销,,an extra cell\n"
	want[firstCode] = append(want[firstCode], "line 2002: last 吊销 true true")
	s, _ := readStore(t, export)
	got := map[string][]string{}
	for code := range want {
		trusttest.Must(0, s.ShareOf(code).Visit(t.Context(), func(r *source.Row) error {
			got[code] = append(got[code], fmt.Sprintf("line %d: %s %s %t %t",
				r.Line, r.Fields[source.ColumnHandle], r.Fields[source.ColumnStatus], r.HasChangedColumn, r.Malformed))
			return nil
		}))

		if size := cap(s.shares[code].bucket.Buffer); size > 0 {
			t.Errorf("the share of a large table keeps %d bytes in memory, want 0", size)
		}
	}

	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the shares have %d and %d rows, and differ from the table", len(got[firstCode]), len(got[secondCode]))
	}

	err := s.ShareOf(firstCode).Visit(t.Context(), func(*source.Row) error { return errors.New("bad row") })
	if err == nil || err.Error() != "line 2: bad row" {
		t.Errorf("Visit() = %v, want the error with its line", err)
	}
}

// The rows of a database have no lines, and a poll's few rows need no file.
func TestSmallShareOfDatabase(t *testing.T) {
	s := readExport(t, "", SingleRouter{})
	errBadRow := errors.New("bad row")
	visit := func(*source.Row) error { return errBadRow }
	if err := s.ShareOf("").Visit(t.Context(), visit); err != nil {
		t.Errorf("Visit() without rows = %v", err)
	}

	trusttest.Must(0, s.add("", new(source.Row)))
	if err := s.ShareOf("").Visit(t.Context(), visit); fmt.Sprint(err) != "bad row" || !s.spillFile.IsEmpty() {
		t.Errorf("Visit() = %v with a file: %t, want %v and none", err, !s.spillFile.IsEmpty(), errBadRow)
	}
}

func TestTruncatedSourceRowIsCorrupt(t *testing.T) {
	var row source.Row
	row.Fields[source.ColumnChangedAt] = "2020-01-01"
	data := appendSavedRow(nil, &row, fieldsForParsing)
	for size := range len(data) {
		if _, _, err := cutSavedRow(data[:size]); !errors.Is(err, errCorruptCopy) {
			t.Errorf("cutSavedRow() of %d of %d bytes = %v, want %v", size, len(data), err, errCorruptCopy)
		}
	}

	for name, data := range map[string][]byte{
		"a line number that never ends": bytes.Repeat([]byte{0xff}, 20),
		"no room for the flags":         {0, 1, 0, 0, 0, 0},
	} {
		if _, _, err := cutSavedRow(data); !errors.Is(err, errCorruptCopy) {
			t.Errorf("cutSavedRow() with %s = %v, want %v", name, err, errCorruptCopy)
		}
	}

	saved, _, _ := cutSavedRow(data)
	for size := flagsBytes + checksumBytes; size < len(saved.content); size++ {
		if err := (savedRow{content: saved.content[:size]}).decode(&row); !errors.Is(err, errCorruptCopy) {
			t.Errorf("decode() of %d of %d bytes = %v, want %v", size, len(saved.content), err, errCorruptCopy)
		}
	}
}

func TestFingerprintCoversAllButTheLine(t *testing.T) {
	fingerprintOf := func(row source.Row) uint64 {
		saved, _, _ := cutSavedRow(appendSavedRow(nil, &row, fieldsForParsing))
		return saved.fingerprint()
	}

	rows := []source.Row{{}, {Malformed: true}, {HasChangedColumn: true}, {SpellingChecksum: 1}}
	for column := range fieldsForParsing {
		var row source.Row
		row.Fields[column] = "a"
		rows = append(rows, row)
	}

	seen := map[uint64]bool{}
	for _, row := range rows {
		fingerprint := fingerprintOf(row)
		if seen[fingerprint] {
			t.Errorf("%+v has the fingerprint of a different row", row)
		}

		seen[fingerprint] = true
		row.Line = 1000
		if fingerprintOf(row) != fingerprint {
			t.Errorf("the fingerprint of %+v depends on its line", row)
		}
	}
}

func TestUnwritableCopyFailsTheRead(t *testing.T) {
	export := "handle,status\n" + strings.Repeat("1,正常\n", 1000)
	r := Reader{
		Source:  source.File{Content: strings.NewReader(export)},
		TempDir: filepath.Join(t.TempDir(), "missing"),
		OnRead:  func(int, int) {},
	}
	s := r.Read(t.Context(), time.Time{}, SingleRouter{})
	defer s.Close()

	if s.Err == nil || !strings.Contains(s.Err.Error(), "free space") {
		t.Errorf("Read() = %v, want advice on the free space", s.Err)
	}
}

// A statementSource knows whether its statement is running.
type statementSource struct {
	source.File
	isRunning bool
}

func (s *statementSource) Read(
	ctx context.Context,
	since time.Time,
	visit func(*source.Row) error,
) (source.ReadResult, error) {
	s.isRunning = true
	defer func() { s.isRunning = false }()

	return s.File.Read(ctx, since, visit)
}

func TestStatementDoesNotWaitForTheNode(t *testing.T) {
	export := "identifier,authority,status\n" + strings.Repeat(licenceOf(withoutProfile)+","+firstCode+",正常\n", 500)
	table := &statementSource{File: source.File{Content: strings.NewReader(export)}}
	router := newRouter()
	router.cfg.IsListed = func(context.Context, string) (bool, error) {
		if table.isRunning {
			return false, errors.New("the statement is still running")
		}

		return false, nil
	}

	r := Reader{Source: table, TempDir: t.TempDir(), OnRead: func(int, int) {}}
	s := r.Read(t.Context(), time.Time{}, router)
	defer s.Close()

	if got := s.ShareOf(firstCode).RowCount; s.Err != nil || got != 500 || s.TotalRows != 500 {
		t.Errorf("Read() = %v, and gives %d of %d rows to the column's authority, want 500", s.Err, got, s.TotalRows)
	}
}

func TestSingleAuthorityRefusesTableOfStore(t *testing.T) {
	if s := readExport(t, "handle,status,authority\n1,正常,\n", SingleRouter{}); !errors.Is(s.Err, errAuthorityColumn) {
		t.Errorf("Read() = %v, want %v", s.Err, errAuthorityColumn)
	}
}

func TestSharesCountAdverseRowsAndPaths(t *testing.T) {
	for _, test := range []struct {
		cells       string // file, digest and status
		wantAdverse int
		wantPaths   bool
	}{
		{",,正常", 0, false},
		{"a.pdf,,吊销", 1, true},
		{"a.pdf,range:00,gibberish", 0, false},
	} {
		export := fmt.Sprintf("authority,handle,expires,file,digest,status\n%s,1,,%s\n", firstCode, test.cells)
		s, router := readStore(t, export)
		adverse, hasPaths := router.AdverseCount(firstCode), s.ShareOf(firstCode).HasPaths
		if adverse != test.wantAdverse || hasPaths != test.wantPaths {
			t.Errorf("the share for %q has %d adverse rows and paths: %t, want %d and %t",
				test.cells, adverse, hasPaths, test.wantAdverse, test.wantPaths)
		}
	}
}

func TestRouterBoundsWhatItRemembers(t *testing.T) {
	r := newRouter()
	route := func(authority, status string) {
		var row source.Row
		row.Fields[source.ColumnAuthority] = authority
		row.Fields[source.ColumnStatus] = status
		_, _, err := r.Route(&row)
		trusttest.Must(0, err)
	}

	route(withoutProfile, "正常")
	for i := range 2 * source.MaxUnmappedWords {
		route(firstCode, fmt.Sprint("word ", i))
	}

	if len(r.unmappedWords) != source.MaxUnmappedWords+1 || r.unmappedWords["正常"] > 0 {
		t.Errorf("unmapped words = %v, want the first %d", r.unmappedWords, source.MaxUnmappedWords+1)
	}

	for i := range maxStrayCodes {
		r.strays[fmt.Sprint(i)] = StrayCount{}
	}

	additionalCode := trusttest.AuthorityCode("310000", 9)
	route(withoutProfile, "正常")
	route(additionalCode, "正常")
	if r.strays[withoutProfile].Rows != 2 || r.strays[additionalCode].Rows != 0 {
		t.Errorf("strays = %+v and %+v, want only the known code to be counted",
			r.strays[withoutProfile], r.strays[additionalCode])
	}
}

// A poll must work while the nodes are down, as long as its rows belong to connected authorities.
func TestRoutingNeedsNoNodeForConnectedAuthorities(t *testing.T) {
	for _, row := range []string{
		licenceOf(firstCode) + "," + secondCode,
		licenceOf(withoutProfile) + "," + withoutProfile,
	} {
		router := newRouter()
		router.cfg.IsListed = nil // asking for the province's authorities would panic
		if s := readExport(t, "identifier,authority,status\n"+row+",正常\n", router); s.Err != nil {
			t.Errorf("Read() = %v", s.Err)
		}
	}
}
