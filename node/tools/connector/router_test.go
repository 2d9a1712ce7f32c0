package connector

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The authorities of a store. The last is in the trust list, but has no profile.
var (
	firstTenant    = trusttest.AuthorityCode("310000", 1)
	secondTenant   = trusttest.AuthorityCode("310000", 2)
	withoutProfile = trusttest.AuthorityCode("310000", 3)
)

// newOfflineStore returns the connector of a store with two tenants, which has no node.
func newOfflineStore(t *testing.T, export string) *Connector {
	c := trusttest.Must(Open(Config{
		Source:   source.File{Content: strings.NewReader(export), ExportedAt: time.Now()},
		StateDir: t.TempDir(),
		Log:      slog.New(slog.DiscardHandler),
		Profiles: func() ([]Profile, error) {
			return []Profile{{Token: firstTenant}, {Token: secondTenant}}, nil
		},
	}))
	t.Cleanup(func() { c.Close() })

	c.codesByToken = map[string]string{firstTenant: firstTenant, secondTenant: secondTenant}
	trusttest.Must(0, c.refreshMembers(t.Context()))
	province := new(provinceInfo)
	province.listedAuthorities.Store(&[]string{firstTenant, secondTenant, withoutProfile})
	c.province.Store(province)
	return c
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
		{"both agree", licenceOf(firstTenant), firstTenant, firstTenant},
		{"the column names a successor", licenceOf(firstTenant), secondTenant, firstTenant},
		{"the column is empty", licenceOf(firstTenant), "", firstTenant},
		{"a space in the identifier", strings.Replace(licenceOf(firstTenant), ".", " .", 1), secondTenant, firstTenant},
		{"full-width dots and no column", strings.ReplaceAll(licenceOf(firstTenant), ".", "．"), "", firstTenant},
		{"an irregular identifier", "verbatim:N1", secondTenant, secondTenant},
		{"a padded code in lower case", "", strings.ToLower(secondTenant[:9] + "　" + secondTenant[9:]), secondTenant},
		{"the issuer is not in the trust list", licenceOf(unlisted), secondTenant, secondTenant},
		{"the issuer has no profile", licenceOf(withoutProfile), secondTenant, stray + withoutProfile},
		{"an unlisted issuer and no column", licenceOf(unlisted), "", stray + unlisted},
		{"the column has no profile", "", withoutProfile, stray + withoutProfile},
		{"nothing names an authority", "", "", stray},
		{"a name in the column", "", "张三", stray},
		{"an identity number in the column", "", identityNumberThatPassesForCreditCode(), stray},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newOfflineStore(t, "identifier,authority,status\n"+test.identifier+","+test.column+",valid\n")
			s := c.readTable(t.Context(), time.Time{})
			defer s.close()

			var got []string
			for tenant := range s.shares {
				got = append(got, tenant.code)
			}

			for _, count := range s.strays {
				got = append(got, stray+count.Authority)
			}

			if s.err != nil || !slices.Equal(got, []string{test.want}) {
				t.Errorf("the row goes to %q, %v, want %q", got, s.err, test.want)
			}
		})
	}
}

func TestStraysAreCountedByStatus(t *testing.T) {
	c := newOfflineStore(t, "handle,authority,status\n1,,正常\n2,张三,吊销\n3,,gibberish\n4,,正常,an extra cell\n")
	s := c.readTable(t.Context(), time.Time{})
	defer s.close()

	if want := []StrayCount{{Rows: 4, Valid: 1}}; !slices.Equal(s.strays, want) {
		t.Errorf("strays = %+v, want %+v", s.strays, want)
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
		s := newOfflineStore(t, test.export).readTable(t.Context(), time.Time{})
		if !errors.Is(s.err, test.want) {
			t.Errorf("%s: readTable() = %v, want %v", test.name, s.err, test.want)
		}
	}
}

func TestLatestChangeIgnoresBadTimes(t *testing.T) {
	times := []string{"2020-01-01 08:00:00", "2999-01-01 08:00:00", "soon", "2021-01-01 08:00:00", "2019-01-01"}
	export := "handle,authority,status,changed\n1,,正常," + strings.Join(times, "\n1,,正常,") + "\n"
	s := newOfflineStore(t, export).readTable(t.Context(), time.Time{})
	if got, want := time.UnixMicro(s.latestChangeAt), time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC); !got.Equal(want) {
		t.Errorf("latest time of change = %s, want %s", got, want)
	}
}

// The shares are large enough to be interleaved in the temporary file.
func TestSharesKeepTheirRows(t *testing.T) {
	export := "handle,authority,status,changed\n"
	want := map[string][]string{}
	for i := range 2000 {
		code := []string{firstTenant, secondTenant}[i%2]
		export += fmt.Sprintf("handle %d,%s,正常,\n", i, code)
		want[code] = append(want[code], fmt.Sprintf("line %d: handle %d 正常 true false", i+2, i))
	}

	export += "last," + firstTenant + ",吊销,,an extra cell\n"
	want[firstTenant] = append(want[firstTenant], "line 2002: last 吊销 true true")
	s := newOfflineStore(t, export).readTable(t.Context(), time.Time{})
	defer s.close()

	got := map[string][]string{}
	for _, tenant := range s.tenants {
		trusttest.Must(s.readShare(t.Context(), tenant, func(r *source.Row) error {
			got[tenant.code] = append(got[tenant.code], fmt.Sprintf("line %d: %s %s %t %t",
				r.Line, r.Fields[source.ColumnHandle], r.Fields[source.ColumnStatus], r.HasChangedColumn, r.Malformed))
			return nil
		}))

		if size := cap(s.shares[tenant].buffer); size > 0 {
			t.Errorf("the share of a large table keeps %d bytes in memory, want 0", size)
		}
	}

	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the shares have %d and %d rows, and differ from the table", len(got[firstTenant]), len(got[secondTenant]))
	}

	_, err := s.readShare(t.Context(), s.tenants[0], func(*source.Row) error { return errors.New("bad row") })
	if err == nil || err.Error() != "line 2: bad row" {
		t.Errorf("readShare() = %v, want the error with its line", err)
	}
}

func TestTruncatedSourceRowIsCorrupt(t *testing.T) {
	var row source.Row
	row.Fields[source.ColumnChangedAt] = "2020-01-01"
	data := appendSourceRow(nil, &row)
	for size := range len(data) {
		decoder := sourceRowDecoder{data: data[:size], text: string(data[:size])}
		if decoder.decode(&row) {
			t.Errorf("decode() accepts %d of %d bytes", size, len(data))
		}
	}
}

func TestEachModeRefusesStateOfTheOther(t *testing.T) {
	single := Config{}
	store := Config{Profiles: func() ([]Profile, error) { return nil, nil }}
	for _, test := range []struct {
		creator, user Config
		want          string
	}{
		{single, store, "belongs to the connector of a single authority"},
		{store, single, "belongs to the connector of a whole store"},
	} {
		test.creator.StateDir = t.TempDir()
		test.user.StateDir = test.creator.StateDir
		trusttest.Must(0, trusttest.Must(Open(test.creator)).Close())
		if _, err := Open(test.user); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Open() = %v, want %q", err, test.want)
		}
	}
}
