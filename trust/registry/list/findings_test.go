package list_test

import (
	"crypto/rand"
	"fmt"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func reading(raw []byte) list.Source {
	return list.Source{Read: func() ([]byte, error) { return raw, nil }}
}

// sameAs compares an evaluated list with one restored from its findings.
func sameAs(
	t *testing.T,
	name string,
	d *list.Document,
	e *national.Province,
	roots []*certs.Certificate,
	want *list.Evaluated,
) {
	t.Helper()
	f := list.ComputeFindings(d, e, roots)
	if again := list.ComputeFindings(d, e, roots); !reflect.DeepEqual(f, again) {
		t.Errorf("%s: ComputeFindings() twice gives different findings", name)
	}

	held := list.NewIndexed(reading(d.Raw), d.Summary(), &f, roots)
	got := held.LoadAll()
	if err := held.CorruptionErr(); err != nil {
		t.Fatalf("%s: the list cannot be read from its findings: %v", name, err)
	}

	if int(f.AcceptedCount) != len(want.Anchors) || int(f.RefusedCount) != len(want.RefusedAnchors) {
		t.Errorf("%s: findings count %d and refuse %d, want %d and %d",
			name, f.AcceptedCount, f.RefusedCount, len(want.Anchors), len(want.RefusedAnchors))
	}

	if !reflect.DeepEqual(shown(got), shown(want)) {
		t.Errorf("%s: the findings tell %v, want %v", name, shown(got), shown(want))
	}
}

// shown returns the parts of an evaluated list that verdicts use.
func shown(e *list.Evaluated) (lines []string) {
	for _, a := range e.Anchors {
		line := fmt.Sprint(a.ID, a.Province, a.Covers(a.Certificate), a.Subjects)
		for _, c := range a.Path {
			line += " " + c.Digest().Short()
		}

		lines = append(lines, line)
	}

	for _, r := range e.RefusedAnchors {
		lines = append(lines, fmt.Sprint(r.ID, r.Code, r.Detail, r.Certificate != nil))
	}

	return lines
}

// InputDigest changes exactly when a relevant part of the national list changes.
func TestGrounds(t *testing.T) {
	roots := []*certs.Certificate{root()}
	before := list.InputDigest(entry(), roots)
	for name, change := range map[string]func(*national.Province){
		"types":       func(e *national.Province) { e.Types = []string{"112*"} },
		"authorities": func(e *national.Province) { e.Authorities = []string{"11330000*"} },
		"algorithms":  func(e *national.Province) { e.Algorithms = []string{"RS256"} },
		"a list key":  func(e *national.Province) { e.ListKeys = e.ListKeys[:1] },
		"threshold":   func(e *national.Province) { e.ListThreshold = 1 },
		"code":        func(e *national.Province) { e.Code = "330000" },
	} {
		e := entry()
		change(e)
		if list.InputDigest(e, roots) == before {
			t.Errorf("InputDigest() is the same with another %s", name)
		}
	}

	if list.InputDigest(entry(), nil) == before {
		t.Error("InputDigest() is the same with other roots")
	}

	e := entry()
	e.NameEN = "x"
	e.Peers = nil
	e.Status = national.Suspended
	e.Epoch = 9
	e.HeadKeys = nil
	if list.InputDigest(e, roots) != before {
		t.Error("InputDigest() changed with what no finding rests on")
	}
}

// A stored list that cannot be loaded has no anchors and reports the corruption.
func TestHeldListThatIsCorrupt(t *testing.T) {
	d := signed(t, list1(), 0, 1)
	f := list.ComputeFindings(d, entry(), []*certs.Certificate{root()})
	other := f
	other.Outcomes = f.Outcomes[:len(f.Outcomes)-1]
	for name, held := range map[string]*list.Indexed{
		"another text": list.NewIndexed(reading([]byte("{}")), d.Summary(), &f, []*certs.Certificate{root()}),
		"no roots":     list.NewIndexed(reading(d.Raw), d.Summary(), &f, nil),
		"cut findings": list.NewIndexed(reading(d.Raw), d.Summary(), &other, []*certs.Certificate{root()}),
	} {
		if err := held.CorruptionErr(); err != nil {
			t.Errorf("%s: CorruptionErr() = %v before anybody asked for anchors", name, err)
		}

		if e := held.LoadAll(); len(e.Anchors) > 0 || held.CorruptionErr() == nil {
			t.Errorf("%s: %d anchors, CorruptionErr() = %v; want none, and why",
				name, len(e.Anchors), held.CorruptionErr())
		}
	}
}

// The work for a list is bounded even if many CAs share a name or a key. Without the budget, each
// case would cost hundreds of signatures per anchor or quadratic time.
func TestHostileListCostsItsBudget(t *testing.T) {
	const n = 60
	issue := func(name string, ca bool, key, by *sm2sig.PrivateKey, issuer *certs.Certificate) []byte {
		template := certs.Template{CommonName: name, IsCA: ca, PathLen: -1, NotBefore: start, NotAfter: start + day}
		return must(certs.Issue(rand.Reader, template, key.Public(), issuer, by))
	}

	liar := must(
		certs.Parse(
			must(certs.CreateSelfSigned(rand.Reader, certs.Template{
				CommonName: "CA",
				IsCA:       true,
				PathLen:    -1,
				NotBefore:  start,
				NotAfter:   start + day,
			}, key(30))),
		),
	)
	for name, make := range map[string]func(i int) []byte{
		"CAs of one name, each with a key of its own, signed by none of them": func(i int) []byte {
			return issue("CA", true, key(40+i), key(30), liar)
		},
		"one CA with many certificates": func(i int) []byte {
			if i%2 == 0 {
				return issue("CA", true, key(30), key(10), root())
			}

			return issue(fmt.Sprint(i), false, key(31), key(30), liar)
		},
	} {
		l := list1()
		l.Anchors = nil
		for i := range n {
			a := anchor(fmt.Sprintf("a%03d", i), make(i))
			l.Anchors = append(l.Anchors, a)
		}

		d := signed(t, l, 0, 1)
		roots := []*certs.Certificate{root()}
		work := budget.New(list.EvaluateWork, nil)
		list.EvaluateWithin(d, entry(), roots, work)
		spent := list.EvaluateWork - work.Remaining()
		if most := budget.Work(n*n) * (budget.CostPerSignature + budget.CostPerElement); spent == 0 || spent > most {
			t.Errorf("%s: %d anchors cost %d, want at most %d and not nothing", name, n, spent, most)
		}

		little := budget.New(spent/4, nil)
		e := list.EvaluateWithin(d, entry(), roots, little)
		costly := 0
		for _, r := range e.RefusedAnchors {
			if r.Code == trust.TooCostly {
				costly++
			}
		}

		if little.Remaining() > 0 {
			t.Errorf("%s, with a quarter of the budget: Remaining() = %d, want 0", name, little.Remaining())
		}

		if costly == 0 || costly == n {
			t.Errorf("%s, with a quarter of the budget: %d of %d anchors are too costly, want some but not all", name, costly, n)
		}
	}
}

// TestLargeHonestListFits: the largest list that fits into MaxBytes with certificates of the usual
// size is within the budget.
func TestLargeHonestListFits(t *testing.T) {
	d := signed(t, list1(), 0, 1)
	work := budget.New(list.EvaluateWork, nil)
	list.EvaluateWithin(d, entry(), []*certs.Certificate{root()}, work)
	each := (list.EvaluateWork - work.Remaining()) / budget.Work(len(d.List.Anchors))
	smallest := len(d.Raw) / len(d.List.Anchors)
	if most := list.MaxBytes / smallest; each*budget.Work(most) > list.EvaluateWork {
		t.Errorf("%d anchors of %d bytes fit into a list and cost %d each, which is more than the %d for all",
			most, smallest, each, list.EvaluateWork)
	}
}
