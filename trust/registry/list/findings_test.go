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

func sourceOf(raw []byte) list.Source {
	return list.Source{Read: func() ([]byte, error) { return raw, nil }}
}

// assertRestoredFromFindings compares an evaluated list with one restored from its findings.
func assertRestoredFromFindings(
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

	indexed := list.NewIndexed(sourceOf(d.Raw), d.Summary(), &f, roots)
	got := indexed.LoadAll()
	if err := indexed.CorruptionErr(); err != nil {
		t.Fatalf("%s: the list cannot be read from its findings: %v", name, err)
	}

	if int(f.AcceptedCount) != len(want.Anchors) || int(f.RefusedCount) != len(want.RefusedAnchors) {
		t.Errorf("%s: findings count %d and refuse %d, want %d and %d",
			name, f.AcceptedCount, f.RefusedCount, len(want.Anchors), len(want.RefusedAnchors))
	}

	if !reflect.DeepEqual(describeAnchors(got), describeAnchors(want)) {
		t.Errorf("%s: the findings tell %v, want %v", name, describeAnchors(got), describeAnchors(want))
	}
}

// describeAnchors returns the parts of an evaluated list that verdicts use.
func describeAnchors(e *list.Evaluated) (lines []string) {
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
func TestInputDigest(t *testing.T) {
	roots := []*certs.Certificate{rootCert()}
	before := list.InputDigest(newNationalEntry(), roots)
	for name, change := range map[string]func(*national.Province){
		"types":       func(e *national.Province) { e.Types = []string{"112*"} },
		"authorities": func(e *national.Province) { e.Authorities = []string{"11330000*"} },
		"algorithms":  func(e *national.Province) { e.Algorithms = []string{"RS256"} },
		"a list key":  func(e *national.Province) { e.ListKeys = e.ListKeys[:1] },
		"threshold":   func(e *national.Province) { e.ListThreshold = 1 },
		"code":        func(e *national.Province) { e.Code = "330000" },
	} {
		e := newNationalEntry()
		change(e)
		if list.InputDigest(e, roots) == before {
			t.Errorf("InputDigest() is the same with another %s", name)
		}
	}

	if list.InputDigest(newNationalEntry(), nil) == before {
		t.Error("InputDigest() is the same with other roots")
	}

	e := newNationalEntry()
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
	d := signWithQuorum(t, newFirstList())
	f := list.ComputeFindings(d, newNationalEntry(), []*certs.Certificate{rootCert()})
	other := f
	other.Outcomes = f.Outcomes[:len(f.Outcomes)-1]
	for name, indexed := range map[string]*list.Indexed{
		"another text": list.NewIndexed(sourceOf([]byte("{}")), d.Summary(), &f, []*certs.Certificate{rootCert()}),
		"no roots":     list.NewIndexed(sourceOf(d.Raw), d.Summary(), &f, nil),
		"cut findings": list.NewIndexed(sourceOf(d.Raw), d.Summary(), &other, []*certs.Certificate{rootCert()}),
	} {
		if err := indexed.CorruptionErr(); err != nil {
			t.Errorf("%s: CorruptionErr() = %v before anybody asked for anchors", name, err)
		}

		if e := indexed.LoadAll(); len(e.Anchors) > 0 || indexed.CorruptionErr() == nil {
			t.Errorf("%s: %d anchors, CorruptionErr() = %v; want none, and why",
				name, len(e.Anchors), indexed.CorruptionErr())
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

	namesakeCA := must(
		certs.Parse(
			must(certs.CreateSelfSigned(rand.Reader, certs.Template{
				CommonName: "CA",
				IsCA:       true,
				PathLen:    -1,
				NotBefore:  start,
				NotAfter:   start + day,
			}, testKey(30))),
		),
	)
	for name, newCert := range map[string]func(i int) []byte{
		"CAs of one name, each with a key of its own, signed by none of them": func(i int) []byte {
			return issue("CA", asCA, testKey(40+i), testKey(30), namesakeCA)
		},
		"one CA with many certificates": func(i int) []byte {
			if i%2 == 0 {
				return issue("CA", asCA, testKey(30), testKey(10), rootCert())
			}

			return issue(fmt.Sprint(i), asEndEntity, testKey(31), testKey(30), namesakeCA)
		},
	} {
		l := newFirstList()
		l.Anchors = nil
		for i := range n {
			a := newAnchor(fmt.Sprintf("a%03d", i), newCert(i))
			l.Anchors = append(l.Anchors, a)
		}

		d := signWithQuorum(t, l)
		roots := []*certs.Certificate{rootCert()}
		work := budget.New(list.EvaluateWork, nil)
		list.EvaluateWithin(d, newNationalEntry(), roots, work)
		spent := list.EvaluateWork - work.Remaining()
		if limit := budget.Work(n*n) * (budget.CostPerSignature + budget.CostPerElement); spent == 0 || spent > limit {
			t.Errorf("%s: %d anchors cost %d, want at most %d and not nothing", name, n, spent, limit)
		}

		smallBudget := budget.New(spent/4, nil)
		e := list.EvaluateWithin(d, newNationalEntry(), roots, smallBudget)
		tooCostlyCount := 0
		for _, r := range e.RefusedAnchors {
			if r.Code == trust.TooCostly {
				tooCostlyCount++
			}
		}

		if smallBudget.Remaining() > 0 {
			t.Errorf("%s, with a quarter of the budget: Remaining() = %d, want 0", name, smallBudget.Remaining())
		}

		if tooCostlyCount == 0 || tooCostlyCount == n {
			t.Errorf("%s, with a quarter of the budget: %d of %d anchors are too costly, want some but not all",
				name, tooCostlyCount, n)
		}
	}
}

// The largest list that fits into MaxBytes, with certificates of the usual size, can be evaluated
// within the budget.
func TestLargeHonestListFits(t *testing.T) {
	d := signWithQuorum(t, newFirstList())
	work := budget.New(list.EvaluateWork, nil)
	list.EvaluateWithin(d, newNationalEntry(), []*certs.Certificate{rootCert()}, work)
	costPerAnchor := (list.EvaluateWork - work.Remaining()) / budget.Work(len(d.List.Anchors))
	smallest := len(d.Raw) / len(d.List.Anchors)
	if limit := list.MaxBytes / smallest; costPerAnchor*budget.Work(limit) > list.EvaluateWork {
		t.Errorf("%d anchors of %d bytes fit into a list and cost %d each, which is more than the %d for all",
			limit, smallest, costPerAnchor, list.EvaluateWork)
	}
}
