//go:build integration

package licencestore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	licenceType  = "11100000000013127D001"
	holderName   = "示例甲"
	holderNumber = "99000019900101001X"
	noExpiry     = "长期"
)

var (
	protector = keyfile.WithPassphrase("test")
	issuer    = trusttest.NewWorld(trusttest.Config{}).
			Admit("440000").
			AddAuthority(trusttest.AuthorityConfig{ID: "police"})
	discardLogger = slog.New(slog.DiscardHandler)
)

func licenceID(serial int) string {
	return must(identifier.NewLicence(licenceType, issuer.Code, fmt.Sprint(serial), 1)).Text()
}

func newSealedOFD(metadata ...string) ofdbuild.Files {
	certificate := issuer.Certificate.Raw
	info := ofdbuild.SealInfo{
		Version:   4,
		Name:      "章",
		Signers:   [][]byte{certificate},
		CreatedAt: now(),
		NotBefore: now(),
		NotAfter:  now() + trusttest.Day,
	}
	return must(ofdbuild.Document(metadata...).Seal(
		must(ofdbuild.Sign(info.DER(), issuer.Key, certificate)),
		issuer.Key,
		certificate,
		now(),
	))
}

func newLicenceFile(id, holder, until string) []byte {
	return must(newSealedOFD(
		"ZZBS", id,
		"证照名称", "示例证",
		"持证主体", holderName,
		"CZZTDM", holder,
		"证照有效期截止日期", until,
	).Zip())
}

func newStore(t *testing.T) *Store {
	dir := filepath.Join(t.TempDir(), "store")
	if err := Create(dir, protector); err != nil {
		t.Fatal(err)
	}

	return must(Open(dir, protector, copies.Sealer{Key: issuer.Key}))
}

// Only a specimen's holder gets the sample photo. holderNumber is a specimen's number, because it
// has the fictitious region 990000.
func TestOnlySpecimensHaveThePortrait(t *testing.T) {
	s := newStore(t)
	defer s.Close()

	for i, holder := range []string{holderNumber, "11010519491231002X"} {
		must(s.Add(newLicenceFile(licenceID(i+1), holder, noExpiry)))
		shown := must(s.resolveLicences([]string{licenceID(i + 1)}))

		got := shown.Licences[0].Fields[query.PhotoField] != ""
		if want := holder == holderNumber; got != want {
			t.Errorf("holder %s has a photo: %v, want %v", holder, got, want)
		}
	}
}

// A node gets the same answers from the store in both dialects. The arguments of newLicenceFile are
// the identifier, the holder's number (CZZTDM) and the expiry date; the holder's name (CZZT) is
// 示例甲.
func TestBothDialects(t *testing.T) {
	s := newStore(t)
	defer s.Close()

	must(s.Add(newLicenceFile(licenceID(1), holderNumber, "20991231")))
	must(s.Add(newLicenceFile(licenceID(2), "2", "20200101")))
	must(s.Add(newLicenceFile(licenceID(4), "110105491231002", noExpiry)))
	must(s.Add(newLicenceFile(licenceID(3), "3", noExpiry)))
	must(s.Add(newLicenceFile(licenceID(7), "990000199001010017", noExpiry)))
	must(s.Add(newLicenceFile(licenceID(5), "990000********001X", noExpiry)))

	// a shop's registration number
	must(s.Add(must(newSealedOFD("ZZBS", licenceID(6), "CZZTDM", "330106600101234", "CZZTDMLXDM", "099").Zip())))
	if err := s.db.Set(s.dbKey(tableLicence, licenceID(3)), []byte("corrupt"), nil); err != nil {
		t.Fatal(err)
	}

	server := httptest.NewServer(must(s.Handler(discardLogger)))
	defer server.Close()

	type fields = map[string]string
	for _, dialect := range []string{"gbt36906", "certshare"} {
		node := must(upstream.Open(NodeConfig(s.dir, server.URL, dialect)[0], protector))
		for i, c := range []struct {
			q    query.Query
			want string
		}{
			{
				query.Query{
					Operation: query.OpSearch,
					Holder:    query.Holder{Number: strings.ToLower(holderNumber), NumberType: "111"},
				},
				"answered",
			},
			{query.Query{Operation: query.OpSearch, Holder: query.Holder{Number: "9", NumberType: "111"}}, "not-found"},
			{
				query.Query{
					Operation: query.OpSearch,
					Holder:    query.Holder{Name: "示例\u200b甲", Number: "11010519491231002Ｘ"},
				},
				"answered",
			},
			{
				query.Query{
					Operation:  query.OpCompare,
					Identifier: licenceID(4),
					Fields:     fields{"CZZT": "示例 甲", "CZZTDM": "11010519491231002X"},
				},
				"same active",
			},
			{query.Query{Operation: query.OpSearch, Holder: query.Holder{Number: "990000********001X"}}, "not-found"},
			{
				query.Query{
					Operation: query.OpSearch,
					Holder:    query.Holder{Number: "330106600101234", NumberType: "099"},
				},
				"answered",
			},
			{
				query.Query{
					Operation: query.OpSearch,
					Holder:    query.Holder{Number: names.NumberKey("330106600101234")},
				},
				"not-found",
			},
			{
				query.Query{
					Operation: query.OpSearch,
					Holder:    query.Holder{Number: "990000900101001", NumberType: "099"},
				},
				"not-found",
			},
			{query.Query{Operation: query.OpStatus, Identifier: licenceID(1)}, "answered active"},
			{query.Query{Operation: query.OpStatus, Identifier: licenceID(2)}, "answered expired"},
			{query.Query{Operation: query.OpStatus, Identifier: licenceID(3)}, "try-later"},
			{query.Query{Operation: query.OpInfo, Identifier: licenceID(9)}, "not-found"},
			{
				query.Query{
					Operation:  query.OpCompare,
					Identifier: licenceID(1),
					Fields:     fields{"certificateExpiringDate": "2099-12-31"},
				},
				"same active",
			},
			{
				query.Query{
					Operation:  query.OpCompare,
					Identifier: licenceID(1),
					Fields:     fields{"certificateHolderName": "示例乙"},
				},
				"different",
			},
			{
				query.Query{Operation: query.OpCompare, Identifier: licenceID(1), Fields: fields{"colour": "red"}},
				"cannot-tell",
			},
			{query.Query{Operation: query.OpCopy, Identifier: licenceID(1), Format: "ofd"}, "answered"},
			{query.Query{Operation: query.OpCopy, Identifier: licenceID(1), Format: "pdf"}, "answered"},
		} {
			q := c.q
			q.ID = query.NewID()
			q.From = "310000"
			q.Authority = identifier.USCC(issuer.Code)
			q.Type = licenceType
			q.Purpose = "示例事项"
			a := node.Ask(t.Context(), q)
			got := strings.TrimSpace(cmp.Or(string(a.Match), string(a.Outcome)) + " " + a.Status)
			if !strings.HasPrefix(got, c.want) {
				t.Errorf("%s, query %d (%s) = %s %s, want %s", dialect, i, q.Operation, got, a.Reason, c.want)
			}

			if _, err := s.Add(a.File); err == nil {
				t.Errorf("%s, query %d: the answer passes as an original", dialect, i)
			}
		}
	}
}

// Only the admin token can upload, and only the node token can query; 未获得授权 means unauthorized. An
// upload needs an intact seal, an identifier (ZZBS), and one value for the holder (持证主体 or CZZT).
func TestTokensAndUploads(t *testing.T) {
	s := newStore(t)
	defer s.Close()

	handler := must(s.Handler(discardLogger))
	query := fmt.Appendf(nil, `{"data":{"certificateIdentifier":%q}}`, licenceID(1))
	for _, c := range []struct {
		path, token string
		body        []byte
		want        string
	}{
		{"/licences", NodeTokenFile, newLicenceFile(licenceID(1), holderNumber, noExpiry), "未获得授权"},
		{"/licences", AdminTokenFile, newLicenceFile(licenceID(1), holderNumber, noExpiry), licenceID(1)},
		{"/licences", AdminTokenFile, []byte("<html>"), "not a sealed OFD"},
		{"/licences", AdminTokenFile, make([]byte, MaxFileBytes+1), "exceeds"},
		{"/licences", AdminTokenFile, must(newSealedOFD("持证主体", holderName).Zip()), "no valid identifier"},
		{
			"/licences",
			AdminTokenFile,
			must(newSealedOFD("ZZBS", licenceID(1), "持证主体", "甲", "CZZT", "乙").Zip()),
			"conflicting values",
		},
		{
			"/licences",
			AdminTokenFile,
			must(newSealedOFD("ZZBS", licenceID(1)).WithFile(ofdbuild.PageFile, []byte("<a/>")).Zip()),
			"invalid seal",
		},
		{"/license/national/queryinfo", AdminTokenFile, query, "未获得授权"},
		{"/license/national/queryinfo", NodeTokenFile, query, holderName},
	} {
		r := httptest.NewRequest("POST", c.path, bytes.NewReader(c.body))
		w := httptest.NewRecorder()
		r.Header.Set("Authorization",
			"Bearer "+strings.TrimSpace(string(must(os.ReadFile(filepath.Join(s.dir, c.token))))))
		handler.ServeHTTP(w, r)
		if !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s with %s = %.200s, want %s", c.path, c.token, w.Body, c.want)
		}
	}
}

// Licence 1 is replaced with one for a different holder, and licence 2 is removed. The store is
// then reopened without the issuer's key, and finally with the wrong storage key.
func TestChangesSurviveARestart(t *testing.T) {
	s := newStore(t)
	for _, file := range [][]byte{
		newLicenceFile(licenceID(1), "before", noExpiry),
		newLicenceFile(licenceID(1), holderNumber, noExpiry),
		newLicenceFile(licenceID(2), holderNumber, noExpiry),
		newLicenceFile(licenceID(3), holderNumber, noExpiry),
	} {
		must(s.Add(file))
	}

	if err := errors.Join(s.Remove(licenceID(2)), s.Close()); err != nil {
		t.Fatal(err)
	}

	s = must(Open(s.dir, protector))
	for holder, want := range map[string]int{"before": 0, holderNumber: 2} {
		found := must(s.findLicences(&query.Query{Type: licenceType, Holder: query.Holder{Number: holder}}))
		if len(found) != want {
			t.Errorf("holder %s has %d licences, want %d", holder, len(found), want)
		}
	}

	a := (queryHandler{s, discardLogger}).Ask(
		t.Context(),
		query.Query{Operation: query.OpCopy, Identifier: licenceID(1), Purpose: "事"},
	)
	if a.Outcome != query.NotProvided {
		t.Errorf("a copy without the issuer's key = %s, want not-provided", a.Outcome)
	}

	if err := errors.Join(s.Close(), os.Remove(filepath.Join(s.dir, keyFileName))); err != nil {
		t.Fatal(err)
	}

	must(keyfile.CreateSubjectKey(filepath.Join(s.dir, keyFileName), protector))
	if _, err := Open(s.dir, protector); err == nil {
		t.Error("the store opens with another key")
	}
}

func FuzzReadLicence(f *testing.F) {
	f.Add(newLicenceFile(licenceID(1), holderNumber, noExpiry))
	f.Fuzz(func(t *testing.T, file []byte) {
		l, err := parseLicenceFile(file)
		if err == nil && l.matchQuery(&query.Query{Fields: l.Fields}) == query.Different {
			t.Error("a licence differs from itself")
		}
	})
}

func must[T any](v T, err error) T { return trusttest.Must(v, err) }
