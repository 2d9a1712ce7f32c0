package national_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A first list needs the pinned digest, and signatures from two of the coordinator's keys 0 to 2.
func TestFirstListIsPinned(t *testing.T) {
	l := newFirstList()
	good := signWithKeys(t, l, 0, 2)
	for _, test := range []struct {
		name string
		d    *national.Document
		pin  trust.Digest
		want trust.RefusalCode
	}{
		{"pinned and signed", good, good.Digest, ""},
		{"another pin", good, trust.Digest{1}, trust.NotPinned},
		{"no pin", good, trust.Digest{}, trust.NotPinned},
		{"unsigned", unsignedDocument(t, l), good.Digest, trust.ThresholdMissed},
		{"one signature", signWithKeys(t, l, 1), good.Digest, trust.ThresholdMissed},
		{"a province's key", signWithKeys(t, l, 1, 10), good.Digest, trust.ThresholdMissed},
	} {
		if got := refusalCode(test.d.CheckPinned(test.pin)); got != test.want {
			t.Errorf("%s: CheckPinned() = %q, want %q", test.name, got, test.want)
		}
	}
}

// TestSuccession has the root rotation cases of the TUF conformance suite, and cases about the
// history of provinces. Keys 0 to 2 are the coordinator's, with a threshold of 2, and keys 10 and
// 12 are a province's.
func TestSuccession(t *testing.T) {
	l := newFirstList()
	withdraw(entryOf(l, "330000"), start-day)
	e := entryOf(l, "310000")
	e.Epoch = 2
	e.LogState = &national.LogState{Size: 5, Root: trust.Digest{5}}
	first := signWithQuorum(t, l)
	rotate := func(l *national.List) {
		l.Keys = []national.Key{newProvedKey(5, national.RoleNational, ""), newProvedKey(6, national.RoleNational, "")}
		l.Threshold = 2
	}

	suspend := func(e *national.Province) {
		e.History = append(e.History, national.Period{Status: e.Status, Since: e.Since, Reason: e.Reason})
		e.Status = national.Suspended
		e.Since = start
	}

	for _, test := range []struct {
		name    string
		want    trust.RefusalCode
		signers []int
		change  func(*national.List)
	}{
		{"next list", "", []int{1, 2}, func(l *national.List) {}},
		{"issued in the same second", "", []int{0, 1}, func(l *national.List) { l.Issued = start }},
		{"keys rotated, old and new sign", "", []int{0, 1, 5, 6}, rotate},
		{"keys rotated, only the new sign", trust.ThresholdMissed, []int{5, 6}, rotate},
		{"keys rotated, only the old sign", trust.ThresholdMissed, []int{0, 1}, rotate},
		{"keys rotated, one of each", trust.ThresholdMissed, []int{0, 5}, rotate},
		{"threshold lowered, the old one not met", trust.ThresholdMissed, []int{0}, func(l *national.List) {
			l.Threshold = 1
		}},
		{"threshold raised, the new one not met", trust.ThresholdMissed, []int{0, 1}, func(l *national.List) {
			l.Threshold = 3
		}},
		{"unsigned", trust.ThresholdMissed, nil, func(l *national.List) {}},
		{"one signature", trust.ThresholdMissed, []int{2}, func(l *national.List) {}},
		{"signed by a province", trust.ThresholdMissed, []int{0, 10, 12}, func(l *national.List) {}},
		{"number skipped", trust.Incomplete, []int{0, 1}, func(l *national.List) { l.Sequence++ }},
		{"number far ahead", trust.Incomplete, []int{0, 1}, func(l *national.List) { l.Sequence = 1<<53 - 1 }},
		{"wrong previous", trust.WrongSuccession, []int{0, 1}, func(l *national.List) { l.Previous[0] ^= 1 }},
		{"issued before", trust.Rollback, []int{0, 1}, func(l *national.List) { l.Issued = start - 1 }},

		{"province joins", "", []int{0, 1}, func(l *national.List) {
			l.Provinces = append(l.Provinces[:2:2], newProvince("440000", 60), l.Provinces[2])
		}},
		{"province vanishes", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			l.Provinces = l.Provinces[:2]
		}},
		{"suspended", "", []int{0, 1}, func(l *national.List) { suspend(entryOf(l, "310000")) }},
		{"suspended and back", "", []int{0, 1}, func(l *national.List) {
			e := entryOf(l, "310000")
			suspend(e)
			e.History = append(e.History, national.Period{Status: e.Status, Since: e.Since})
			e.Status = national.Admitted
			e.Since = start + 1
		}},
		{"withdrawn", "", []int{0, 1}, func(l *national.List) { withdraw(entryOf(l, "820000"), start+day) }},
		{"suspended without a history", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "310000").Status = national.Suspended
			entryOf(l, "310000").Since = start
		}},
		{
			"since rewritten",
			trust.WrongSuccession,
			[]int{0, 1},
			func(l *national.List) { entryOf(l, "310000").Since++ },
		},
		{"reason rewritten", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "310000").Reason = "other"
		}},
		{"history rewritten", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "330000").History = []national.Period{{
				Status: national.Suspended,
				Since:  entryOf(l, "330000").History[0].Since,
			}}
		}},
		{"history dropped", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "330000").History = nil
		}},
		{"withdrawn and back", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			e := entryOf(l, "330000")
			*e = newProvince("330000", 20)
		}},
		{"last head rewritten", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "330000").LastHead = &national.HeadRef{Epoch: 1, Sequence: 8, Digest: trust.Digest{8}}
		}},
		{"epoch raised", "", []int{0, 1}, func(l *national.List) {
			e := entryOf(l, "310000")
			e.Epoch = 3
			e.LogState = &national.LogState{Size: 4, Root: trust.Digest{4}}
		}},
		{"epoch falls", trust.Rollback, []int{0, 1}, func(l *national.List) {
			entryOf(l, "310000").Epoch = 1
			entryOf(l, "310000").LogState = nil
		}},
		{"log state changes within an epoch", trust.WrongSuccession, []int{0, 1}, func(l *national.List) {
			entryOf(l, "310000").LogState = &national.LogState{Size: 4, Root: trust.Digest{4}}
		}},
		{"keys of a province rotated", "", []int{0, 1}, func(l *national.List) {
			e := entryOf(l, "310000")
			e.HeadKeys = []national.Key{newProvedKey(70, national.RoleHead, "310000")}
			e.ListKeys = []national.Key{newProvedKey(71, national.RoleList, "310000")}
			e.ListThreshold = 1
		}},
	} {
		n := newSuccessor(first)
		test.change(n)
		d := signWithKeys(t, n, test.signers...)
		if err := d.CheckFollows(first); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

func TestCheckFollowsWithRivalLists(t *testing.T) {
	first := signWithQuorum(t, newFirstList())
	second := signWithQuorum(t, newSuccessor(first))
	l := newSuccessor(first)
	l.Operator = "another word under the same number"
	other := signWithKeys(t, l, 0, 2) // a different quorum
	for _, test := range []struct {
		name    string
		d, prev *national.Document
		want    trust.RefusalCode
	}{
		{"the list itself", second, second, trust.Rollback},
		{"another list under its number", other, second, trust.Equivocation},
		{"another list that nobody signed", unsignedDocument(t, l), second, trust.ThresholdMissed},
		{"the other one also follows the list below", other, first, ""},
		{"the list below", first, second, trust.Rollback},
	} {
		if err := test.d.CheckFollows(test.prev); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

// A key counts once regardless of its key id, and a signature counts only for its payload. The list
// needs two of the keys 0 to 2.
func TestSignaturesThatDoNotCount(t *testing.T) {
	first := signWithQuorum(t, newFirstList())
	payload := []byte(payloadOf(newSuccessor(first)))
	sign := func(n int) dsse.Signature {
		e := dsse.New(national.PayloadType, payload)
		if err := e.Sign(testKey(n)); err != nil {
			t.Fatal(err)
		}

		return e.Signatures[0]
	}

	withKeyID := func(s dsse.Signature, id string) dsse.Signature {
		s.KeyID = id
		return s
	}

	other := must(dsse.Parse(first.Raw, national.MaxBytes)).Signatures
	id1 := testKey(1).Public().ID().String()
	corrupt := sign(1)
	corrupt.Sig = bytes.Clone(corrupt.Sig)
	corrupt.Sig[len(corrupt.Sig)-1] ^= 1
	for _, test := range []struct {
		name       string
		signatures []dsse.Signature
		want       trust.RefusalCode
	}{
		{"two keys", []dsse.Signature{sign(0), sign(1)}, ""},
		{"two keys and one that does not verify", []dsse.Signature{corrupt, sign(0), sign(1)}, ""},
		{"two keys and a stranger", []dsse.Signature{sign(50), sign(0), sign(1)}, ""},
		{"one key twice", []dsse.Signature{sign(0), sign(0)}, trust.ThresholdMissed},
		{"one key under two names", []dsse.Signature{sign(0), withKeyID(sign(0), id1)}, trust.ThresholdMissed},
		{
			"key id in capitals",
			[]dsse.Signature{sign(0), withKeyID(sign(1), strings.ToUpper(id1))},
			trust.ThresholdMissed,
		},
		{"no key id", []dsse.Signature{sign(0), withKeyID(sign(1), "")}, trust.ThresholdMissed},
		{"a signature that does not verify", []dsse.Signature{sign(0), corrupt}, trust.ThresholdMissed},
		{"signatures of another list", other, trust.ThresholdMissed},
	} {
		e := dsse.New(national.PayloadType, payload)
		e.Signatures = test.signatures
		d, err := national.Read(must(e.Marshal()))
		if err != nil {
			t.Errorf("%s: Read() = %v, want no error", test.name, err)
			continue
		}

		if err := d.CheckFollows(first); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

// Succession does not depend on the current time.
func TestExpiredListStillPreventsRollback(t *testing.T) {
	l := newFirstList()
	l.NextUpdate = l.Issued + 1
	first := signWithQuorum(t, l)
	n := newSuccessor(first)
	n.Issued = start + 400*day
	n.NextUpdate = start + 401*day
	second := signWithQuorum(t, n)
	if err := second.CheckFollows(first); err != nil {
		t.Errorf("CheckFollows(a list expired for a year) = %v, want nil", err)
	}

	if err := first.CheckFollows(second); refusalCode(err) != trust.Rollback {
		t.Errorf("the expired list after its successor: CheckFollows() = %v, want %s", err, trust.Rollback)
	}
}

// The list was issued at start, and clocks may differ by 60 s.
func TestCheckNotFromFuture(t *testing.T) {
	d := signWithQuorum(t, newFirstList())
	for _, test := range []struct {
		now  trust.Time
		want trust.RefusalCode
	}{
		{start, ""}, {start - 60, ""}, {start - 61, trust.FromFuture}, {start + 4000*day, ""},
	} {
		if err := d.CheckNotFromFuture(test.now, 60); refusalCode(err) != test.want {
			t.Errorf("CheckNotFromFuture(issued %+d s, 60) = %v, want %q", test.now-start, err, test.want)
		}
	}
}

// TestCompromise checks how the next national list may change the entry of a province that is
// suspended because its keys were compromised.
func TestCompromise(t *testing.T) {
	compromisedAtHead := func(sequence uint64) *national.Compromise {
		return &national.Compromise{
			Head:      national.HeadRef{Epoch: 1, Sequence: sequence, Digest: trust.Digest{1}},
			TrustList: trust.Digest{2},
			Log:       national.LogState{Size: sequence, Root: trust.Digest{3}},
		}
	}

	setStatus := func(e *national.Province, s national.Status) {
		e.History = append(e.History, national.Period{Status: e.Status, Since: e.Since})
		e.Status = s
		e.Since++
	}

	nextEpoch := func(e *national.Province) {
		setStatus(e, national.Admitted)
		e.Epoch = 2
		e.LogState = &compromisedAtHead(5).Log
		e.HeadKeys = []national.Key{newProvedKey(70, national.RoleHead, "310000")}
		e.ListKeys = []national.Key{newProvedKey(71, national.RoleList, "310000")}
		e.ListThreshold = 1
	}

	l := newFirstList()
	stolen := *entryOf(l, "310000")
	setStatus(entryOf(l, "310000"), national.Suspended)
	entryOf(l, "310000").Compromised = compromisedAtHead(5)
	first := signWithQuorum(t, l)
	for name, test := range map[string]struct {
		want   trust.RefusalCode
		change func(*national.Province)
	}{
		"unchanged":       {"", func(*national.Province) {}},
		"an earlier head": {"", func(e *national.Province) { e.Compromised = compromisedAtHead(4) }},
		"a later head": {
			trust.WrongSuccession,
			func(e *national.Province) { e.Compromised = compromisedAtHead(6) },
		},
		"removed": {trust.WrongSuccession, func(e *national.Province) { e.Compromised = nil }},
		"readmitted in that epoch": {
			trust.Contradiction,
			func(e *national.Province) { setStatus(e, national.Admitted) },
		},
		"next epoch": {"", nextEpoch},
		"next epoch, a longer log": {trust.WrongSuccession, func(e *national.Province) {
			nextEpoch(e)
			e.LogState = &compromisedAtHead(6).Log
		}},
		"next epoch, old head keys": {trust.WrongSuccession, func(e *national.Province) {
			nextEpoch(e)
			e.HeadKeys = stolen.HeadKeys
		}},
		"next epoch, old list keys": {trust.WrongSuccession, func(e *national.Province) {
			nextEpoch(e)
			e.ListKeys = stolen.ListKeys
		}},
		"next epoch, another pin": {trust.WrongSuccession, func(e *national.Province) {
			nextEpoch(e)
			e.Compromised = compromisedAtHead(4)
		}},
		"next epoch, old head key retired": {trust.WrongSuccession, func(e *national.Province) {
			nextEpoch(e)
			e.RetiredHeadKeys = []national.RetiredKey{{Key: stolen.HeadKeys[0].Key, Until: e.Since}}
		}},
	} {
		n := newSuccessor(first)
		test.change(entryOf(n, "310000"))
		_, err := n.Payload()
		if err == nil {
			err = signWithQuorum(t, n).CheckFollows(first)
		}

		if refusalCode(err) != test.want {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}
