package verdict_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/png"
	"slices"
	"strings"
	"testing"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

const (
	appStart    = "https://app.sh.example/"
	codeSecret  = "5eC7e7a0b1c2d3e4"
	appCode     = appStart + codeSecret
	numericCode = "904417260538"
	shopCode    = "https://shop.example/pay"
)

func newPattern(id, start string, minLength, maxLength int, a pattern.Alphabet, kind pattern.Kind) pattern.Pattern {
	return pattern.Pattern{
		ID:        id,
		Name:      "码 " + id,
		Start:     start,
		MinLength: minLength,
		MaxLength: maxLength,
		Alphabet:  a,
		Kind:      kind,
	}
}

// grantStart grants a start, unless the province has it already.
func (w *world) grantStart(code trust.Province, start string, kind pattern.Kind) {
	p := w.province(code)
	if !slices.ContainsFunc(p.CodeStarts, func(g pattern.Grant) bool { return g.Start == start }) {
		p.CodeStarts = append(p.CodeStarts, pattern.Grant{Start: start, Kind: kind})
		slices.SortFunc(p.CodeStarts, func(a, b pattern.Grant) int { return strings.Compare(a.Start, b.Start) })
	}
}

// listPattern grants and lists a pattern.
func (w *world) listPattern(code trust.Province, p pattern.Pattern) {
	w.grantStart(code, p.Start, p.Kind)
	l := w.lists[code]
	l.Codes = append(l.Codes, p)
	slices.SortFunc(l.Codes, func(a, b pattern.Pattern) int { return strings.Compare(a.ID, b.ID) })
}

// newScanWorld gives Shanghai an app's code, and Zhejiang the greediest pattern that a list may have.
func newScanWorld(t testing.TB) *world {
	w := newWorld(t)
	w.listPattern(shanghai, newPattern("app", appStart, len(appCode), len(appCode), pattern.Hex, pattern.Live))
	greedy := newPattern("any", "", pattern.MinCodeBytes, pattern.MaxBareCodeBytes, pattern.Text, pattern.Live)
	w.listPattern(zhejiang, greedy)
	return w
}

// scan returns the local verdict on an input, and what a node would send.
func (w *world) scan(input string) (*verdict.Verdict, verdict.ScannedCode) {
	w.t.Helper()
	view := w.view()
	_, err := formats.ReadAs(input, w.input.As, nil)
	if err == nil {
		w.t.Fatal("the input is a credential")
	}

	sent, _ := verdict.ExtractScannedCode(view, err, w.input.Request)
	return verdict.JudgeReadError(view, err, w.input), sent
}

// photoOf returns a PNG file that shows codes side by side.
func photoOf(texts ...string) string {
	const side = 640
	photo := image.NewGray(image.Rect(0, 0, side*len(texts), side))
	for i, text := range texts {
		code := must(png.Decode(bytes.NewReader(must(qr.Encode(text, qr.M)).PNG())))
		draw.Draw(photo, code.Bounds().Add(image.Pt(side*i, 0)), code, image.Point{}, draw.Src)
	}

	var file strings.Builder
	return must(&file, png.Encode(&file, photo)).String()
}

func loosenAppPattern(w *world) {
	w.lists[shanghai].Codes[0] = newPattern("app", appStart, 30, 400, pattern.ASCII, pattern.Live)
}

func listNumbersInShanghai(w *world) {
	w.listPattern(shanghai, newPattern("number", "", 12, 12, pattern.Digits, pattern.Live))
}

func listAppInZhejiang(w *world) { w.listPattern(zhejiang, w.lists[shanghai].Codes[0]) }

func setShanghaiStatus(w *world, status national.Status) {
	p := w.province(shanghai)
	p.History = []national.Period{{Status: national.Admitted, Since: grantedAt}}
	p.Status = status
	p.Since = now - 2*day
}

var scanRows = map[string]struct {
	input          string
	change         func(*world)
	wantFinding    verdict.Finding
	wantSentTo     trust.Province
	candidateCount int // candidates
}{
	"an app's code":  {appCode, nil, verdict.CodeNeedsHome, shanghai, 1},
	"from a scanner": {"]Q1" + appCode + "\r\n", nil, verdict.CodeNeedsHome, shanghai, 1},
	"in a photo":     {photoOf(appCode), nil, verdict.CodeNeedsHome, shanghai, 1},
	"in a photo's base64": {
		base64.StdEncoding.EncodeToString([]byte(photoOf(appCode))),
		nil,
		verdict.CodeNeedsHome,
		shanghai,
		1,
	},
	"beside a shop's":      {photoOf(shopCode, appCode), nil, verdict.CodeNeedsHome, shanghai, 1},
	"beside another's":     {photoOf(numericCode, appCode), nil, verdict.SeveralCodes, "", 0},
	"beside a wrapped HT1": {photoOf("xHT1:"+codeSecret, appCode), nil, verdict.SeveralCodes, "", 0},
	"two shops'":           {photoOf(shopCode, shopCode+"2"), nil, verdict.SeveralCodes, "", 0},
	"a bare number":        {numericCode, nil, verdict.CodeAmbiguous, "", 1},
	"a payment code": {
		"289000000000000017",
		func(w *world) { w.input.Pattern = "any" },
		verdict.CodeAmbiguous,
		"",
		1,
	},
	"a start of digits": {numericCode, func(w *world) {
		w.listPattern(shanghai, newPattern("digits", numericCode[:4], 12, 12, pattern.Digits, pattern.Live))
		w.lists[zhejiang].Codes[0].MinLength = 20
	}, verdict.CodeAmbiguous, "", 1},
	"its home is named": {
		numericCode,
		func(w *world) { w.input.Province = "330000" },
		verdict.CodeNeedsHome,
		zhejiang,
		1,
	},
	"like a prefix": {"shm:" + codeSecret, func(w *world) {
		w.listPattern(shanghai, newPattern("short", "shm:", 20, 20, pattern.Hex, pattern.Live))
	}, verdict.CodeNeedsHome, shanghai, 1},
	"binary": {"BIN1\x00\xff" + codeSecret + "\n", func(w *world) {
		w.listPattern(shanghai, newPattern("binary", "BIN1", 23, 23, pattern.Bytes, pattern.Live))
	}, verdict.CodeNeedsHome, shanghai, 1},
	"the longest start": {appCode, func(w *world) {
		w.listPattern(zhejiang, newPattern("longer", appStart+"5", 30, 50, pattern.Hex, pattern.Live))
	}, verdict.CodeNeedsHome, zhejiang, 1},

	"two owners": {numericCode, listNumbersInShanghai, verdict.CodeAmbiguous, "", 2},
	"the clerk chooses": {numericCode, func(w *world) {
		listNumbersInShanghai(w)
		w.input.Province = "310000"
	}, verdict.CodeNeedsHome, shanghai, 1},
	"the clerk is wrong": {appCode, func(w *world) { w.input.Province = "330000" }, verdict.CodeAmbiguous, "", 1},
	"a shared start":     {appCode, listAppInZhejiang, verdict.CodeAmbiguous, "", 2},
	"a rival without a list": {appCode, func(w *world) {
		listAppInZhejiang(w)
		w.lists[shanghai] = nil
	}, verdict.CodeAmbiguous, "", 2},
	"a suspended rival": {appCode, func(w *world) {
		listAppInZhejiang(w)
		setShanghaiStatus(w, national.Suspended)
	}, verdict.CodeAmbiguous, "", 2},
	"a silent rival": {
		numericCode,
		func(w *world) { w.grantStart(shanghai, "", pattern.Live) },
		verdict.CodeAmbiguous,
		"",
		2,
	},
	"two numbers in a row": {numericCode + "111111222222", listNumbersInShanghai, verdict.CodeAmbiguous, "", 2},
	"a ministry's shape too": {numericCode, func(w *world) {
		w.national.OutsideCodes = []pattern.OutsideCode{{
			Pattern: newPattern("m", "", 12, 12, pattern.Digits, pattern.Live),
			App:     "官方应用",
		}}
	}, verdict.CodeAmbiguous, "", 2},
	"a ministry's": {"https://m.example/" + codeSecret, func(w *world) {
		w.national.OutsideCodes = []pattern.OutsideCode{{
			Pattern: newPattern("m", "https://m.example/", 20, 90, pattern.Hex, pattern.Live),
			App:     "官方应用",
		}}
	}, verdict.CodeNeedsApp, "", 1},

	"an over-claim": {appCode, func(w *world) {
		w.lists[zhejiang].Codes = append(
			w.lists[zhejiang].Codes,
			newPattern("taken", appStart+"5", 30, 50, pattern.Hex, pattern.Live),
		)
	}, verdict.CodeNeedsHome, shanghai, 1},
	"live, granted as printed": {
		appCode,
		func(w *world) { w.province(shanghai).CodeStarts[0].Kind = pattern.Printed },
		verdict.CodeNotServed,
		"",
		1,
	},
	"an unlisted length": {appCode + "0", nil, verdict.CodeNotServed, "", 1},
	"suspended": {
		appCode,
		func(w *world) { setShanghaiStatus(w, national.Suspended) },
		verdict.CodeNotServed,
		"",
		1,
	},
	"withdrawn": {appCode, func(w *world) {
		setShanghaiStatus(w, national.Withdrawn)
		w.province(shanghai).LastHead = &national.HeadRef{Epoch: 1, Sequence: 5, Digest: trust.Digest{1}}
	}, verdict.CodeNotServed, "", 1},
	"equivocating": {appCode, func(w *world) { w.equivocating[shanghai] = true }, verdict.CodeNotServed, "", 1},
	"signed by stolen keys": {appCode, func(w *world) {
		w.adjustView = func(v *registry.View) { v.Provinces[shanghai].ListKeysRevoked = true }
	}, verdict.CodeNotServed, "", 1},

	"printed and live": {appCode, func(w *world) {
		w.listPattern(shanghai, newPattern("paper", appStart, 30, 50, pattern.ASCII, pattern.Printed))
	}, verdict.CodePrinted, shanghai, 1},
	"printed under a shorter start": {appCode, func(w *world) {
		w.listPattern(shanghai, newPattern("longer", appStart+"5", 30, 50, pattern.Hex, pattern.Live))
		w.lists[shanghai].Codes[0].Kind = pattern.Printed
	}, verdict.CodePrinted, shanghai, 1},
	"printed by another": {appCode, func(w *world) {
		w.listPattern(zhejiang, newPattern("longer", appStart+"5", 30, 50, pattern.Hex, pattern.Live))
		w.lists[shanghai].Codes[0].Kind = pattern.Printed
	}, verdict.CodePrinted, zhejiang, 1},
	"a greedy printed pattern": {
		appCode,
		func(w *world) { w.lists[zhejiang].Codes[0].Kind = pattern.Printed },
		verdict.CodeNeedsHome,
		shanghai,
		1,
	},

	"a longer host":       {"https://app.sh.example.cn/" + codeSecret, nil, verdict.NotACredential, "", 0},
	"a user name":         {"https://app.sh.example@evil.example/" + codeSecret, nil, verdict.NotACredential, "", 0},
	"a Cyrillic letter":   {"https://аpp.sh.example/" + codeSecret, nil, verdict.NotACredential, "", 0},
	"without TLS":         {"http://app.sh.example/" + codeSecret, nil, verdict.NotACredential, "", 0},
	"Caps Lock":           {strings.ToUpper(appCode), nil, verdict.NotACredential, "", 0},
	"an input method":     {"https：、、app。sh。example、" + codeSecret, nil, verdict.NotAQRPayload, "", 0},
	"scanned twice":       {appCode + appCode, loosenAppPattern, verdict.SeveralCredentials, "", 0},
	"a number twice":      {numericCode + numericCode, nil, verdict.SeveralCredentials, "", 0},
	"after a number":      {numericCode + appCode, nil, verdict.SeveralCredentials, "", 0},
	"before an address":   {appCode + "https://other.example/1", loosenAppPattern, verdict.SeveralCredentials, "", 0},
	"before a credential": {appCode + "HT1:ABC", loosenAppPattern, verdict.NotACredential, "", 0},
	"a corrupt HT1":       {"ht1:" + codeSecret, nil, verdict.BadBase45, "", 0},
	"HT1 after a key":     {"xHT1:" + codeSecret, nil, verdict.NotAQRPayload, "", 0},
	"HT1 in base64": {
		base64.StdEncoding.EncodeToString([]byte("HT1:" + codeSecret)),
		nil,
		verdict.BadBase45,
		"",
		0,
	},
	"a JWT": {
		"eyJhbGciOiJub25lIn0." + strings.Repeat("e30", pattern.MaxBareCodeBytes) + "." + codeSecret + "~",
		nil,
		verdict.NotAQRPayload,
		"",
		0,
	},
	"JSON":                  {`{"a":"` + codeSecret + `"}`, nil, verdict.NotACredential, "", 0},
	"without national list": {appCode, func(w *world) { w.noNationalList = true }, verdict.NotACredential, "", 0},
}

// Each of scanRows is a text or photo that is not a signed credential. Shanghai lists the pattern
// of its app's code, and Zhejiang a pattern for almost any short text. A code is sent to a province
// only if its owner is unambiguous; bare numbers need the clerk's choice, and lookalike addresses
// go nowhere. The verdict is indeterminate if the code has a possible owner, and otherwise
// not-read. No output may reveal the code.
func TestScannedCodeRecognition(t *testing.T) {
	for name, r := range scanRows {
		t.Run(name, func(t *testing.T) {
			w := newScanWorld(t)
			if r.change != nil {
				r.change(w)
			}

			v, sent := w.scan(r.input)
			if !slices.Equal(findingsOf(v), findingList{r.wantFinding}) {
				t.Errorf("findings = %v, want only %s", findingsOf(v), r.wantFinding)
			}

			if sent.Home.Province != r.wantSentTo {
				t.Errorf("Home.Province = %q, want %q", sent.Home.Province, r.wantSentTo)
			}

			if len(v.Candidates) != r.candidateCount {
				t.Errorf("Candidates = %v, want %d of them", v.Candidates, r.candidateCount)
			}

			want := map[bool]verdict.Result{true: verdict.Indeterminate, false: verdict.NotRead}[r.candidateCount > 0]
			if v.Result != want {
				t.Errorf("result %s, want %s", v.Result, want)
			}

			if r.wantSentTo != "" {
				if !sent.Home.Pattern.Matches(sent.Code.Text()) {
					t.Errorf("the pattern %+v does not match the code that is sent", sent.Home.Pattern)
				}

				if (sent.Home.Pattern.Kind == pattern.Printed) != (r.wantFinding == verdict.CodePrinted) {
					t.Errorf("the pattern's kind is %s, which does not fit %s", sent.Home.Pattern.Kind, r.wantFinding)
				}
			}

			output := fmt.Sprintf("%s %s %v %+v %#v",
				must(json.Marshal(v)), must(json.Marshal([]any{receipt.New(zhejiang, "1", v), sent})), sent, sent.Home,
				sent)
			if r.wantSentTo == "" {
				output = string(must(json.Marshal(v)))
			}

			hasSecret := strings.Contains(strings.ToLower(output), strings.ToLower(codeSecret))
			if hasSecret || strings.Contains(output, numericCode) {
				t.Errorf("the output contains the code: %s", output)
			}

			if v.Credential != nil {
				t.Errorf("Credential = %v, want nil", v.Credential)
			}
		})
	}
}

// Only unreadable input is matched against the patterns of provinces' app codes, so each form of a
// signed QR code must be readable.
func TestCredentialsWinOverPatterns(t *testing.T) {
	text := must(qrcode.Encode(defaultClaims(), keys().policeKey, nil))
	for name, input := range map[string]string{
		"text":            text,
		"lower-case text": strings.ToLower(text),
		"photo":           photoOf(text),
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := formats.Read(input, nil); err != nil {
				t.Errorf("Read(a credential) = %v, want no error, so that no pattern sees it", err)
			}
		})
	}
}

func TestScannedCodeRecognitionIgnoresOrder(t *testing.T) {
	w := newScanWorld(t)
	_, err := formats.Read(photoOf(shopCode, appCode), nil)
	codes, _ := errors.AsType[credential.MultipleForeignCodesError](err)
	for _, order := range []string{"as read", "reversed"} {
		if v := verdict.JudgeReadError(w.view(), codes, w.input); !v.HasFinding(verdict.CodeNeedsHome) {
			t.Errorf("%s: findings = %v, want %s", order, findingsOf(v), verdict.CodeNeedsHome)
		}

		slices.Reverse(codes)
	}
}
