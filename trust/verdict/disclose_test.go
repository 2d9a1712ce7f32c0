package verdict_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// Arguments of disclosure.Show.
const (
	firstPage        = 1
	noFollowingPages = 0 // the size limit leaves no room for them
)

func TestOnlyIntactFilesAreDisclosed(t *testing.T) {
	const name = "示例甲"
	replace := func(file string, content func(old []byte) []byte) func(*ofdOptions) {
		return func(x *ofdOptions) {
			x.editFiles = func(f ofdtest.Files) ofdtest.Files { return f.WithFile(file, content(f.Data(file))) }
		}
	}

	appendSpace := func(old []byte) []byte { return append(slices.Clone(old), ' ') }
	for _, r := range []struct {
		name          string
		seal          func(*ofdOptions)
		change        func(*world)
		wantDisclosed bool
	}{
		{name: "genuine", seal: defaultOFD, wantDisclosed: true},
		{
			name:          "expired",
			seal:          defaultOFD,
			change:        func(w *world) { w.input.ValidAt = certEnd },
			wantDisclosed: true,
		},
		{
			name:          "the seal's maker is not listed",
			seal:          defaultOFD,
			change:        func(w *world) { w.anchor(shanghai, "second").Roles = []list.Role{list.RoleIssuer} },
			wantDisclosed: true,
		},
		{name: "the page is altered", seal: replace(ofdbuild.PageFile, appendSpace), wantDisclosed: false},
		{name: "the metadata is altered", seal: replace("OFD.xml", appendSpace), wantDisclosed: false},
		{
			name:          "an unsigned page is added",
			seal:          replace("Doc_0/Pages/Page_1/Content.xml", appendSpace),
			wantDisclosed: false,
		},
		{
			name:          "the signer is not listed",
			seal:          func(x *ofdOptions) { x.signer = ofdtest.NewAuthority(t, police).Signer },
			wantDisclosed: false,
		},
		{
			name: "the signer is listed, but as no issuer",
			seal: func(x *ofdOptions) {
				x.signer = ofdtest.Identity{Certificate: mustParseCert(keys().second), Key: keys().secondKey}
			},
			wantDisclosed: false,
		},
		{
			name:          "not asked for",
			seal:          defaultOFD,
			change:        func(w *world) { w.input.Disclose = false },
			wantDisclosed: false,
		},
		{
			name:          "only the cause of a copy is asked for",
			seal:          defaultOFD,
			change:        func(w *world) { w.input.CauseOnly = true },
			wantDisclosed: false,
		},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.useSealedOFD(func(x *ofdOptions) {
				x.metadata = append(x.metadata, "持证主体", name)
				r.seal(x)
			})

			w.input.Disclose = true
			if r.change != nil {
				r.change(w)
			}

			v := w.judge()
			shown := disclosure.Show(v, firstPage, noFollowingPages)
			got := []bool{
				bytes.Contains(must(strictjson.Marshal(shown)), []byte(name)),
				v.HasDisclosure(),
				len(shown.Pages) > 0,
				disclosure.NewRecord(v) != nil,
			}
			if slices.Contains(got, !r.wantDisclosed) {
				t.Errorf("%v: name, mark, pages and record = %v, want all %v", v.Reasons, got, r.wantDisclosed)
			}

			v.WithholdDisclosure()
			if v.HasDisclosure() {
				t.Error("after WithholdDisclosure: HasDisclosure() = true, want false")
			}

			if bytes.Contains(must(strictjson.Marshal(disclosure.Show(v, firstPage, noFollowingPages))), []byte(name)) {
				t.Error("after WithholdDisclosure: Show() still contains the holder's name")
			}

			if v.Document() != nil {
				t.Error("after WithholdDisclosure: Document() is not nil")
			}
		})
	}
}

// Only the credential whose issuance was logged before the key's compromise is disclosed.
func TestWhatAnAttackerMayHaveSignedIsNotShown(t *testing.T) {
	const trustedPosition = 4 // in the part of the log that stays trusted after the compromise

	for code, change := range map[verdict.Finding]func(*world){
		verdict.KeyCompromised:         func(w *world) { compromisePoliceKey(w, issuedAt) },
		verdict.KeyCompromisedUnproven: func(w *world) { compromisePoliceKey(w, issuedAt+1) }, // an attacker backdates
		verdict.AuthorityMismatch:      func(w *world) { w.cred.Authority = cityHall },
		verdict.KeyCompromisedLater: func(w *world) {
			compromisePoliceKey(w, issuedAt+1)
			logIssuance(w, police, trustedPosition)
		},
	} {
		t.Run(string(code), func(t *testing.T) {
			w := newWorld(t)
			w.cred.Fields = append(w.cred.Fields, credential.Claim{Name: "准驾车型", Value: "A2"})
			w.lists[shanghai].Counter = []list.CounterFields{{Type: residence, Fields: []string{"准驾车型"}}}
			w.input.Disclose = true
			change(w)
			v := w.judge()
			want := code == verdict.KeyCompromisedLater
			got := []bool{
				v.Credential.Intact,
				v.HasDisclosure(),
				v.Credential.Fields != nil,
				v.Credential.CounterFields != nil,
			}
			if !v.HasFinding(code) {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), code)
			}

			if slices.Contains(got, !want) {
				t.Errorf("%s (%v): intact, mark, face and counter = %v, want all %v", code, v.Result, got, want)
			}
		})
	}
}

func TestAPageThatIsNotDrawnIsReported(t *testing.T) {
	for _, r := range []struct {
		name          string
		page          int
		exhaustBudget bool
		want          string
	}{
		{name: "page without a size", page: 1, want: "not-drawn"},
		{name: "after the last page", page: 2, want: "no-such-page"},
		{name: "page zero", page: 0, want: "no-such-page"},
		{name: "budget exhausted", page: 1, exhaustBudget: true, want: "too-costly"},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.useSealedOFD(defaultOFD) // its page has no size
			w.input.Disclose = true
			w.input.Budget = budget.New(verdict.MaxWork, nil)
			v := w.judge()
			if r.exhaustBudget {
				_ = w.input.Budget.Charge(1, w.input.Budget.Remaining())
			}

			s := disclosure.Show(v, r.page, noFollowingPages).Pages[0]
			if s.SVG != "" {
				t.Errorf("SVG has %d bytes, want none", len(s.SVG))
			}

			if len(s.Omitted) != 1 || s.Omitted[0].Code != r.want {
				t.Errorf("Omitted = %v, want only %s", s.Omitted, r.want)
			}

			if v.Result != verdict.Valid {
				t.Errorf("verdict = %s %v, want valid", v.Result, findingsOf(v))
			}
		})
	}
}

func TestFollowingPagesAreDrawnWhileTheyFit(t *testing.T) {
	const fullBudget = 0

	w := newWorld(t)
	w.useSealedOFD(defaultOFD)
	signing := ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
	}
	file := ofdtest.Files(specimen.Document("ZZBS", licenceID)).WithSecondPage().Sign(t, signing).Zip(t)

	// drawPages leaves so much work for drawing, or the full budget, and returns how much was used.
	drawPages := func(t *testing.T, number, maxBytes int, work budget.Work) ([]disclosure.RenderedPage, budget.Work) {
		w := w.forSubtest(t)
		b := budget.New(verdict.MaxWork, nil)
		w.cred = must(formats.Read(string(file), nil))
		w.input.Disclose = true
		w.input.Budget = b
		v := w.judge()
		if work > 0 {
			_ = b.Charge(1, b.Remaining()-work)
		}

		before := b.Remaining()
		return disclosure.Show(v, number, maxBytes).Pages, before - b.Remaining()
	}

	first, work := drawPages(t, 1, noFollowingPages, fullBudget)
	second, _ := drawPages(t, 2, noFollowingPages, fullBudget)
	both := slices.Concat(first, second)
	if len(both) != 2 {
		t.Fatalf("drawing each page alone gives %d pages, want 2", len(both))
	}

	if both[0].SVG == "" || both[1].SVG == "" {
		t.Fatalf("pages = %.200v, want an SVG in each", both)
	}

	size := both[0].Size() + both[1].Size()
	for _, r := range []struct {
		name             string
		number, maxBytes int
		work             budget.Work
		want             []disclosure.RenderedPage
	}{
		{name: "both fit", number: 1, maxBytes: size, want: both},
		{name: "one byte is missing", number: 1, maxBytes: size - 1, want: first},
		{name: "from the second", number: 2, maxBytes: size, want: second},
		{name: "the first spends the work", number: 1, maxBytes: size, work: work + 1, want: first},
	} {
		t.Run(r.name, func(t *testing.T) {
			if got, _ := drawPages(t, r.number, r.maxBytes, r.work); !reflect.DeepEqual(got, r.want) {
				t.Errorf("%d pages, want %d that equal those drawn alone", len(got), len(r.want))
			}
		})
	}
}

func TestOnlyTheSignedRevisionOfAPDFIsShown(t *testing.T) {
	file := pdftest.Seal(t, pdftest.Document(), policeSignature()).Data
	for _, r := range []struct {
		name       string
		file, want []byte
		omitted    int
	}{
		{name: "as sealed", file: file, want: file},
		{name: "with later bytes", file: slices.Concat(file, []byte("% later\n")), want: file, omitted: 1},
		{name: "altered", file: pdftest.AlterPageText(file)},
		{name: "by anybody", file: pdftest.Seal(t, pdftest.Document(), unlistedSignature()).Data},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.allowPDFs()
			w.cred = must(formats.Read(string(r.file), nil))
			w.input.Disclose = true
			s := append(disclosure.Show(w.judge(), firstPage, noFollowingPages).Pages, disclosure.RenderedPage{})[0]
			if !bytes.Equal(s.PDF, r.want) {
				t.Errorf("PDF has %d bytes, which differ from the %d expected bytes", len(s.PDF), len(r.want))
			}

			if s.PDFBytes != len(r.want) {
				t.Errorf("PDFBytes = %v, want %v", s.PDFBytes, len(r.want))
			}

			if len(s.Omitted) != r.omitted {
				t.Errorf("Omitted = %v, want %d omissions", s.Omitted, r.omitted)
			}
		})
	}
}

// A verdict shows without disclosure only the fields that the issuer's province has chosen for
// service counters. Receipts and records never contain their values.
func TestCounterFields(t *testing.T) {
	const class = "C1E-示例"
	chosen := []list.CounterFields{{Type: residence, Fields: []string{"absent", "zjcx", "准驾车型"}}}
	for _, r := range []struct {
		name   string
		change func(*world)
		want   string
	}{
		{"by default", func(*world) {}, "[]"},
		{"chosen", func(w *world) { w.lists[shanghai].Counter = chosen }, "[{ZJCX A2} {准驾车型 " + class + "}]"},
		{"chosen by another province", func(w *world) { w.lists[zhejiang].Counter = chosen }, "[]"},
		{"chosen for another type", func(w *world) {
			w.lists[shanghai].Counter = []list.CounterFields{{Type: health, Fields: chosen[0].Fields}}
		}, "[]"},
		{"sensitive", func(w *world) {
			w.lists[shanghai].Counter = chosen
			markTypeSensitive(w)
		}, "[]"},
		{"sensitive, opened by another province", func(w *world) {
			markTypeSensitive(w)
			w.lists[shanghai].Counter = chosen
			w.lists[zhejiang].OpenedTypes = []string{residence}
		}, "[]"},
		{"sensitive, opened by its home", func(w *world) {
			markTypeSensitive(w)
			w.lists[shanghai].Counter = chosen
			w.lists[shanghai].OpenedTypes = []string{residence}
		}, "[{ZJCX A2} {准驾车型 " + class + "}]"},
		{"in the catalogue, and not chosen", func(w *world) { setCatalogue(w, residenceEntry) }, "[]"},
		{"undecided", func(w *world) {
			w.lists[shanghai].Counter = chosen
			withStatus(statuslog.StatusOther)(w)
		}, "[{ZJCX A2} {准驾车型 " + class + "}]"},
		{"revoked", func(w *world) {
			w.lists[shanghai].Counter = chosen
			withStatus(statuslog.StatusRevoked)(w)
		}, "[]"},
		{"forged", func(w *world) {
			w.lists[shanghai].Counter = chosen
			w.cred.Signature[0] ^= 1
		}, "[]"},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			w.cred.Fields = append(
				w.cred.Fields,
				credential.Claim{Name: "准驾车型", Value: class},
				credential.Claim{Name: "ZJCX", Value: "A2"},
			)
			r.change(w)
			v := w.judge()
			got := fmt.Sprint(v.Credential.CounterFields)
			if got != r.want {
				t.Errorf("CounterFields = %v, want %v", got, r.want)
			}

			if v.Credential.Fields != nil {
				t.Errorf("Credential.Fields = %v, want nil", v.Credential.Fields)
			}

			if v.HasDisclosure() {
				t.Error("HasDisclosure() = true, want false")
			}

			w.input.Disclose = true
			v = w.judge()
			recorded := fmt.Sprint(receipt.New(shanghai, "node", v), disclosure.NewRecord(v), v.Reasons, v.Checks)
			if strings.Contains(recorded, class) {
				t.Errorf("the receipt, the record or a reason has a field: %s", recorded)
			}
		})
	}
}

// With CauseOnly, the verdict on an annotated copy discloses the purpose for which the copy was
// made (its cause), and no other content.
func TestDisclosureOfTheCauseAlone(t *testing.T) {
	w := newWorld(t)
	w.useSealedOFD(defaultOFD)
	useOFDCopy(w)
	w.input.Disclose = true
	w.input.CauseOnly = true

	v := w.judge()
	c := v.Credential
	disclosesMore := c.Identifier != "" || c.Fields != nil || v.Document() != nil
	if c.Copy.Cause == "" {
		t.Error("the copy's cause is not disclosed")
	}

	if disclosesMore {
		t.Errorf("credential = %+v, want no identifier, fields or document", c)
	}

	v.WithholdDisclosure()
	if c.Copy.Cause != "" {
		t.Errorf("cause after Withhold = %q, want none", c.Copy.Cause)
	}
}
