package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// By default the national entry requires both key 0 and key 1, and is in epoch 1.
func TestCheckSigned(t *testing.T) {
	signTwiceWithOneKey := func() *list.Document { // one key's signature under two key ids
		e := dsse.New(list.PayloadType, must(newFirstList().Payload()))
		if err := e.Sign(testKey(0)); err != nil {
			t.Fatal(err)
		}

		s := e.Signatures[0]
		s.KeyID = testKey(1).Public().ID().String()
		e.Signatures = append(e.Signatures, s)
		return must(list.Read(must(e.Marshal())))
	}

	for _, test := range []struct {
		name   string
		d      *list.Document
		want   trust.RefusalCode
		change func(*national.Province)
	}{
		{"both keys", signWithQuorum(t, newFirstList()), "", nil},
		{"one of two", signWithKeys(t, newFirstList(), 0, 5), "", func(e *national.Province) { e.ListThreshold = 1 }},
		{"threshold not met", signWithKeys(t, newFirstList(), 1), trust.ThresholdMissed, nil},
		{"unsigned", signWithKeys(t, newFirstList()), trust.ThresholdMissed, nil},
		{"one key under two names", signTwiceWithOneKey(), trust.ThresholdMissed, nil},
		{"keys of nobody", signWithKeys(t, newFirstList(), 5, 6), trust.ThresholdMissed, nil},
		{"another province's entry", signWithQuorum(t, newFirstList()),
			trust.ForeignProvince, func(e *national.Province) {
				e.Code = "330000"
			}},
		{
			"a new epoch",
			signWithQuorum(t, newFirstList()),
			trust.WrongEpoch,
			func(e *national.Province) { e.Epoch = 2 },
		},
		{"keys rotated since", signWithQuorum(t, newFirstList()), trust.ThresholdMissed, func(e *national.Province) {
			e.ListKeys = []national.Key{must(national.NewKey(testKey(7), national.RoleList, "310000"))}
			e.ListThreshold = 1
		}},
	} {
		e := newNationalEntry()
		if test.change != nil {
			test.change(e)
		}

		if err := test.d.CheckSigned(e); refusalCode(err) != test.want {
			t.Errorf("%s: CheckSigned() = %v, want %q", test.name, err, test.want)
		}
	}
}

func TestCheckFollows(t *testing.T) {
	first := signWithQuorum(t, newFirstList())
	second := signWithQuorum(t, newSuccessor(first))
	signSuccessor := func(prev *list.Document, f func(*list.List)) *list.Document {
		l := newSuccessor(prev)
		f(l)
		return signWithQuorum(t, l)
	}

	for _, test := range []struct {
		name    string
		d, prev *list.Document
		want    trust.RefusalCode
	}{
		{"the first", first, nil, ""},
		{"a later one as the first", second, nil, ""},
		{"the next", second, first, ""},
		{"no news", second, second, ""},
		{"rollback", first, second, trust.Rollback},
		{"skipped numbers", signSuccessor(second, func(l *list.List) {
			l.Number = 9
			l.Previous = trust.Digest{9}
		}), second, ""},
		{
			"wrong previous",
			signSuccessor(second, func(l *list.List) { l.Previous[0] ^= 1 }),
			second,
			trust.WrongSuccession,
		},
		{
			"another list under the number",
			signSuccessor(first, func(l *list.List) { l.Anchors = nil }),
			second,
			trust.Equivocation,
		},
		{"issued before", signSuccessor(first, func(l *list.List) { l.Issued = start - 1 }), first, trust.Rollback},
		{"issued in the same second", signSuccessor(first, func(l *list.List) { l.Issued = start }), first, ""},
		{"a new epoch starts over", signSuccessor(second, func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}), second, ""},
		{"an epoch below", second, signSuccessor(first, func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		}), trust.Rollback},
		{
			"after the largest number",
			second,
			signSuccessor(first, func(l *list.List) { l.Number = 1<<53 - 1 }),
			trust.Rollback,
		},
		{
			"another province's",
			signSuccessor(second, func(l *list.List) { l.Province = "330000" }),
			second,
			trust.ForeignProvince,
		},
		{
			"after an expired list, which still prevents a rollback",
			first,
			signSuccessor(first, func(l *list.List) { l.NextUpdate = l.Issued + 1 }),
			trust.Rollback,
		},
	} {
		if err := test.d.CheckFollows(test.prev); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

// The list was issued at start, and clocks may differ by 60 s.
func TestCheckNotFromFuture(t *testing.T) {
	d := signWithQuorum(t, newFirstList())
	for _, test := range []struct {
		now  trust.Time
		want trust.RefusalCode
	}{{start, ""}, {start - 60, ""}, {start - 61, trust.FromFuture}, {start + 4000*day, ""}} {
		if err := d.CheckNotFromFuture(test.now, 60); refusalCode(err) != test.want {
			t.Errorf("CheckNotFromFuture(issued %+d s, 60) = %v, want %q", test.now-start, err, test.want)
		}
	}
}

// A list may add to its predecessor, but must keep the anchors, history and status keys that
// earlier credentials and events depend on. All three anchors belong to one authority.
func TestCheckKeepsHistory(t *testing.T) {
	testCerts := testPKI()
	l := newFirstList()
	l.Anchors[1].StatusSigner = list.SignerOperator
	l.Anchors[1].CompromisedSince = start - day
	l.Anchors[1].LastTrustedIndex = new(uint64(4))
	prev := signWithQuorum(t, l)
	withdraw := func(a *list.Anchor) {
		a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
		a.Status = list.Withdrawn
		a.Since = start
	}

	for _, test := range []struct {
		name   string
		want   trust.RefusalCode
		change func(*list.List)
	}{
		{"unchanged", "", func(l *list.List) {}},
		{
			"an anchor more",
			"",
			func(l *list.List) { l.Anchors = append(l.Anchors, newAnchor("z", testCerts.stranger)) },
		},
		{"withdrawn", "", func(l *list.List) { withdraw(&l.Anchors[0]) }},
		{"begin of the present status corrected", "", func(l *list.List) { l.Anchors[0].Since-- }},
		{"span closed in the past", "", func(l *list.List) {
			l.Anchors[2].StatusKeys = []list.StatusKey{
				l.Anchors[2].StatusKeys[0],
				{Key: testKey(22).Public(), From: 100, Until: new(uint64(101))},
			}
		}},
		{"types dropped", "", func(l *list.List) { l.Anchors[0].CredentialTypes = nil }},
		{"anchor vanishes", trust.WrongSuccession, func(l *list.List) { l.Anchors = l.Anchors[1:] }},
		{
			"another certificate",
			trust.WrongSuccession,
			func(l *list.List) { l.Anchors[0].Certificate = testCerts.stranger },
		},
		{"another authority", trust.WrongSuccession, func(l *list.List) { l.Anchors[0].Authority = "X" }},
		{"status changed without a history", trust.WrongSuccession, func(l *list.List) {
			l.Anchors[0].Status = list.Withdrawn
		}},
		{"compromise forgotten", trust.WrongSuccession, func(l *list.List) {
			l.Anchors[1].CompromisedSince = 0
			l.Anchors[1].LastTrustedIndex = nil
		}},
		{"status key vanishes", trust.WrongSuccession, func(l *list.List) {
			l.Anchors[2].StatusKeys = l.Anchors[2].StatusKeys[1:]
		}},
		{"operator key vanishes", trust.WrongSuccession, func(l *list.List) { l.OperatorStatusKeys = nil }},
		{"what the operator signed would be forgotten", trust.WrongSuccession, func(l *list.List) {
			l.Anchors[1].StatusSigner = list.SignerSelf
		}},
		{"the authority keeps one anchor that the operator signs for", "", func(l *list.List) {
			l.Anchors[1].StatusSigner = list.SignerSelf
			l.Anchors[0].StatusSigner = list.SignerOperator
		}},
	} {
		n := newSuccessor(prev)
		test.change(n)
		if err := signWithQuorum(t, n).CheckKeepsHistory(prev); refusalCode(err) != test.want {
			t.Errorf("%s: CheckKeepsHistory() = %v, want %q", test.name, err, test.want)
		}
	}
}
