package sharing

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/simplifiedchinese"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/query"
)

var update = flag.Bool("update", false, "rewrite the results in testdata/exchanges.txt")

// Each paragraph of the file is one HTTP request to the sharing interface, with optional settings.
// The test sends it to a new handler with a fake home province. The queries that the handler makes,
// and its HTTP status and body, must equal the paragraph's lines that start with ">".
func TestGoldenExchanges(t *testing.T) {
	const file = "testdata/exchanges.txt"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	var all []string
	for want := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		input, _, _ := strings.Cut(want, "\n>")
		got := input + replayExchange(t, input)
		all = append(all, got)
		if got != want && !*update {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}

	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(all, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func replayExchange(t *testing.T, input string) (out string) {
	f := newFixture(config.Sharing{})
	var method, target, body string
	var headers []string
	for line := range strings.SplitSeq(input, "\n") {
		var err error
		switch word, rest, _ := strings.Cut(line, " "); word {
		case "#":
		case "settings":
			var s config.Sharing
			err = json.Unmarshal([]byte(rest), &s)
			f = newFixture(s)
		case "home":
			f.answerOverride = rest
		case "header":
			headers = append(headers, rest)
		case "gb18030":
			body, err = simplifiedchinese.GB18030.NewEncoder().String(body)
		case "bom":
			body = "\uFEFF" + body
		case "form":
			body = "APIKEY=k&ParamJson=" + url.QueryEscape(body)
		default:
			method = word
			target, body, _ = strings.Cut(placeholders.Replace(rest), " ")
		}

		if err != nil {
			t.Fatal(err)
		}
	}

	w := f.send(method, target, body, headers...)
	for _, q := range f.sentQueries {
		text, _ := json.Marshal(q)
		out += "\n> asked " + string(text)
	}

	out += fmt.Sprintf("\n> %d %s %v", w.Code, strings.TrimSpace(w.Body.String()), f.countedOddities(t))
	out = regexp.MustCompile(`\?id=[\w-]+`).ReplaceAllString(out, "?id=…")
	return strings.NewReplacer(
		testID, "$ID",
		testType, "$TYPE",
		`"id":"","time":"1970-01-01T00:00:00Z","from":"",`, "",
		`"home":"",`, "",
	).Replace(out)
}

// The caller is the client "hall". Responses are encrypted with its key if ClientKeys has one for
// it, and with the default key otherwise. $HEAD, $ID and $TYPE are replaced with valid values.
func TestEncryptionUsesTheClientsKey(t *testing.T) {
	defaultKey, _ := sm2sig.Generate(rand.Reader)
	clientKey, _ := sm2sig.Generate(rand.Reader)
	recipientKey := func(k *sm2sig.PrivateKey) config.RecipientKey {
		return config.RecipientKey(hex.EncodeToString(k.Public().Point()))
	}

	for client, key := range map[string]*sm2sig.PrivateKey{"hall": clientKey, "another": defaultKey} {
		f := newFixture(config.Sharing{
			PublicKey:  recipientKey(defaultKey),
			ClientKeys: map[string]config.RecipientKey{client: recipientKey(clientKey)},
		})
		for name := range certShareOperations {
			if strings.HasSuffix(name, "file") {
				continue
			}

			body := f.send(
				"POST",
				name,
				`{$HEAD,"data":{"certIdentifier":"$ID","useCause":"c","qrcode":"$ID","certTypeCode":"$TYPE",
				"holderCode":"9","holderTypeCode":"111","trxId":"-c1","certCodes":["$TYPE"],
					"certData":{"holder":"甲"}}}`,
			).Body.String()
			m := regexp.MustCompile(`"data":(?:\{"certData":)?"(04[0-9A-F]+)"\}`).FindStringSubmatch(body)
			if m == nil {
				t.Fatalf("%s is not sealed: %s", name, body)
			}

			ciphertextHex := m[1]
			raw, _ := hex.DecodeString(ciphertextHex)
			if plain, err := key.Decrypt(raw, sm2sig.C1C2C3); err != nil || !json.Valid(plain) {
				t.Errorf("%s: %q, %v", name, plain, err)
			}
		}
	}
}

// TestDownloadLinks checks that a download link works once, for ten minutes, on any node of the
// cluster, and only while its token is valid. The office HALL requests a link to the licence testID
// ($ID), whose file contains "copy".
func TestDownloadLinks(t *testing.T) {
	for name, c := range map[string]struct {
		before func(f *fixture, link string)
		want   int
	}{
		"last second":       {func(f *fixture, _ string) { f.now += 600 }, 200},
		"another node":      {func(f *fixture, _ string) { f.Handler = New(f.cfg) }, 200},
		"after HEAD":        {func(f *fixture, link string) { f.send("HEAD", link, "") }, 200},
		"expired":           {func(f *fixture, _ string) { f.now += 601 }, 403},
		"used":              {func(f *fixture, link string) { f.send("GET", link, "") }, 403},
		"used, spelt oddly": {func(f *fixture, link string) { f.send("GET", link+"%0A", "") }, 403},
		"token withdrawn":   {func(f *fixture, _ string) { f.token = "T1" }, 403},
		"another cluster":   {func(f *fixture, _ string) { f.Handler = newFixture(config.Sharing{}).Handler }, 403},
		"no consent":        {func(f *fixture, _ string) { f.answerOverride = `{"outcome":"not-allowed"}` }, 403},
		"home is down":      {func(f *fixture, _ string) { f.answerOverride = `{"outcome":"try-later"}` }, 503},
	} {
		f := newFixture(config.Sharing{})
		var m struct{ Data struct{ Content string } }
		w := f.send("POST", DefaultPrefix+"/getdownloadurl",
			`{$HEAD,"data":{"certificateIdentifier":"$ID","authCode":"K"}}`)
		if err := json.Unmarshal(w.Body.Bytes(), &m); err != nil {
			t.Fatal(err)
		}

		c.before(f, m.Data.Content)
		if w = f.send("GET", m.Data.Content, ""); w.Code != c.want || (w.Body.String() == "copy") != (c.want == 200) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}

		want := query.Query{
			Operation:  query.OpCopy,
			Authority:  "HALL",
			Identifier: testID,
			HolderCode: "K",
			Purpose:    defaultPurpose,
			Format:     "ofd",
		}
		if q := f.sentQueries[len(f.sentQueries)-1]; c.want == 200 && !reflect.DeepEqual(q, want) {
			t.Errorf("%s: asked %+v", name, q)
		}
	}
}

// Both dialects' links request an OFD file by default, but the store decides what it returns.
func TestDownloadStatesTheKindAndFormatOfItsFile(t *testing.T) {
	linkPattern := regexp.MustCompile(`http://[^"]+`)
	for path, body := range map[string]string{
		DefaultPrefix + "/getdownloadurl": `{$HEAD,"data":{"certificateIdentifier":"$ID"}}`,
		"/CertShare/downloadUrl":          `{$HEAD,"data":{"certIdentifier":"$ID"}}`,
	} {
		for _, kind := range []string{"copy", "original"} {
			f := newFixture(config.Sharing{})
			f.answerOverride = `{"format":"pdf"}`
			f.isOriginal = kind == "original"
			link := linkPattern.FindString(f.send("POST", path, body).Body.String())
			header := f.send("GET", link, "").Header()
			if got := header.Get("Content-Type"); got != "application/pdf" {
				t.Errorf("%s, %s: Content-Type = %q, want application/pdf", path, kind, got)
			}

			if got, want := header.Get("Content-Disposition"), "attachment; filename="+kind+".pdf"; got != want {
				t.Errorf("%s: Content-Disposition = %q, want %q", path, got, want)
			}
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add(`{$HEAD,"data":{"certIdentifier":"$ID","useCause":"{}","certData":{"holder":1},"expiryTime":1800000000000}}`)
	f.Add(`ParamJson=%7B%7D`)
	f.Fuzz(func(t *testing.T, body string) {
		h := newFixture(config.Sharing{})
		paths := slices.Collect(maps.Keys(certShareOperations))
		for name := range nationalOperations {
			paths = append(paths, "$N/"+name)
		}

		for _, p := range paths {
			w := h.send("POST", p, body)
			if w.Code != 200 {
				t.Errorf("%s: Code = %v, want 200", p, w.Code)
			}

			if !json.Valid(w.Body.Bytes()) {
				t.Errorf("%s: body = %q, want valid JSON", p, w.Body)
			}

			if strings.Count(w.Body.String(), "\n") != 1 {
				t.Errorf("%s: body = %q, want one line", p, w.Body)
			}
		}
	})
}

// firstLicenceRefuser refuses the first of a holder's two licences.
type firstLicenceRefuser query.Answer

func (first firstLicenceRefuser) Ask(_ context.Context, q query.Query) query.Answer {
	if q.Identifier == "OLD" {
		return query.Answer(first)
	}

	return query.Answer{
		Outcome: query.Answered,
		Found:   []query.SearchResult{{Identifier: "OLD"}, {Identifier: "NEW"}},
		Fields:  map[string]string{"id": q.Identifier},
	}
}

// A holder has the licences OLD and NEW. If the query for OLD is refused, the response still has
// NEW.
func TestEndedLicenceHidesNoOther(t *testing.T) {
	for _, first := range []firstLicenceRefuser{
		{Outcome: query.NotFound},
		{Outcome: query.NotProvided, Reason: reasonStatusUnclear},
	} {
		f := newFixture(config.Sharing{})
		f.cfg.Sender = first
		w := f.send("POST", "/CertShare/queryCertInfoByHolderCode",
			`{$HEAD,"data":{"holderCode":"99","holderTypeCode":"111","certTypeCode":"T","useCause":"事项"}}`)
		if !strings.Contains(w.Body.String(), `[{"id":"NEW"}]`) {
			t.Errorf("after %s: %s, want the second licence", first.Outcome, w.Body)
		}
	}
}
