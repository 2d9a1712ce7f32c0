package head_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// asSuccessor gives a head the next sequence number, and issues it a second later.
func asSuccessor(h *head.Head) {
	h.Sequence++
	h.Issued++
}

func withEpochSeqTime(epoch, sequence uint64, issued trust.Time) func(*head.Head) {
	return func(h *head.Head) {
		h.Epoch = epoch
		h.Sequence = sequence
		h.Issued = issued
	}
}

func withTrustList(number uint64) func(*head.Head) {
	return func(h *head.Head) { h.TrustList = head.ListRef{Number: number, Digest: trust.Digest{byte(number)}} }
}

func withLogSize(size uint64) func(*head.Head) {
	return func(h *head.Head) {
		h.Log = national.LogState{Size: size, Root: trust.Digest{byte(size)}}
	}
}

func alterLogRoot(h *head.Head)    { h.Log.Root[31] ^= 1 }
func alterListDigest(h *head.Head) { h.TrustList.Digest[31] ^= 1 }

func withNationalList(national uint64) func(*head.Head) {
	return func(h *head.Head) { h.NationalList.Sequence = national }
}

// TestCheckFollows ports the timestamp and snapshot cases of the TUF conformance suite: rollback,
// changed content under one number, fast-forward and expired local state. The default head has
// epoch 1, sequence 100, trust list 3, national list 2 and 50 leaves. The sequence may grow by ten
// a second, and the province joined 1,000 s before start.
func TestCheckFollows(t *testing.T) {
	prev := signHead()
	for _, test := range []struct {
		name    string
		d, prev *head.Document
		want    trust.RefusalCode
	}{
		{"next", signHead(asSuccessor), prev, ""},
		{"no news", signHead(), prev, ""},
		{"sequence below", signHead(withEpochSeqTime(1, 99, start)), prev, trust.Rollback},
		{"issued before", signHead(withEpochSeqTime(1, 101, start-1)), prev, trust.Rollback},
		{"issued in the same second", signHead(withEpochSeqTime(1, 101, start)), prev, ""},
		{"ten in the same second", signHead(withEpochSeqTime(1, 110, start)), prev, ""},
		{"eleven in the same second", signHead(withEpochSeqTime(1, 111, start)), prev, trust.FastForward},
		{"twenty a second later", signHead(withEpochSeqTime(1, 120, start+1)), prev, ""},
		{"twenty-one a second later", signHead(withEpochSeqTime(1, 121, start+1)), prev, trust.FastForward},
		{"largest number", signHead(withEpochSeqTime(1, 1<<53-1, start)), prev, trust.FastForward},
		{
			"after the largest number, the same epoch",
			signHead(asSuccessor),
			signHead(withEpochSeqTime(1, 1<<53-1, start)),
			trust.Rollback,
		},
		{"a new list and log", signHead(asSuccessor, withTrustList(4), withLogSize(51)), prev, ""},
		{"other content under one number", signHead(withTrustList(4)), prev, trust.Equivocation},
		{"lower list", signHead(asSuccessor, withTrustList(2)), prev, trust.Equivocation},
		{"another list under one version", signHead(asSuccessor, alterListDigest), prev, trust.Equivocation},
		{"smaller log", signHead(asSuccessor, withLogSize(49)), prev, trust.Equivocation},
		{"another root under one size", signHead(asSuccessor, alterLogRoot), prev, trust.Equivocation},
		{
			"an older head with a higher list",
			signHead(withEpochSeqTime(1, 99, start), withTrustList(4)),
			prev,
			trust.Equivocation,
		},
		{"lower national list", signHead(asSuccessor, withNationalList(1)), prev, trust.Rollback},
		{
			"after a year of silence, which still prevents a rollback",
			signHead(withEpochSeqTime(1, 101, start)),
			signHead(withEpochSeqTime(1, 100, start-365*86400)),
			"",
		},
		{
			"before a year of silence",
			signHead(withEpochSeqTime(1, 99, start)),
			signHead(withEpochSeqTime(1, 100, start-365*86400)),
			trust.Rollback,
		},
		{"another epoch", signHead(withEpochSeqTime(2, 1, start)), prev, trust.WrongEpoch},
		{"issued in the future", signHead(withEpochSeqTime(1, 101, start+61)), prev, trust.FromFuture},
		{"issued within the skew", signHead(withEpochSeqTime(1, 101, start+60)), prev, ""},
		{"joiner", signHead(), nil, ""},
		{"joiner, as many as time allows", signHead(withEpochSeqTime(1, 10010, start)), nil, ""},
		{"joiner, one more", signHead(withEpochSeqTime(1, 10011, start)), nil, trust.FastForward},
	} {
		err := test.d.CheckFollows(test.prev, newNationalEntry(), start, national.DefaultPolicy())
		if refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

// A new epoch recovers from a stolen key that jumped to the largest sequence. The national list
// starts epoch 2 from a log of 40 leaves. A head may then restart at sequence 1, but must be in
// that epoch and keep those leaves.
func TestNewEpoch(t *testing.T) {
	e := newNationalEntry()
	e.Epoch = 2
	e.LogState = &national.LogState{Size: 40, Root: trust.Digest{40}}
	jumped := signHead(withEpochSeqTime(1, 1<<53-1, start), withTrustList(9), withLogSize(99))
	for _, test := range []struct {
		name string
		d    *head.Document
		want trust.RefusalCode
	}{
		{"starts over", signHead(withEpochSeqTime(2, 1, start), withTrustList(1), withLogSize(40)), ""},
		{"above the state that stands", signHead(withEpochSeqTime(2, 1, start), withTrustList(1), withLogSize(41)), ""},
		{"below the state that stands", signHead(withEpochSeqTime(2, 1, start), withLogSize(39)), trust.Rollback},
		{
			"another root than the one that stands",
			signHead(withEpochSeqTime(2, 1, start), withLogSize(40), alterLogRoot),
			trust.RootMismatch,
		},
		{"the old epoch goes on", signHead(withEpochSeqTime(1, 101, start)), trust.WrongEpoch},
	} {
		for _, prev := range []*head.Document{jumped, nil} {
			if err := test.d.CheckFollows(prev, e, start, national.DefaultPolicy()); refusalCode(err) != test.want {
				t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
			}
		}
	}

	e.Epoch = 1
	stored := signHead(withEpochSeqTime(2, 5, start))
	if err := signHead().CheckFollows(stored, e, start, national.DefaultPolicy()); refusalCode(err) != trust.Rollback {
		t.Errorf("an epoch below the held one: CheckFollows() = %v, want %s", err, trust.Rollback)
	}
}

// The rate limit counts from admission, so a later suspension does not invalidate earlier heads.
// The province was admitted 1,000 s before start, which allows sequence numbers up to 10,010.
func TestJoinerCountsFromTheFirstStatus(t *testing.T) {
	e := newNationalEntry()
	e.History = []national.Period{{Status: national.Admitted, Since: e.Since}}
	e.Status = national.Suspended
	e.Since = start
	err := signHead(withEpochSeqTime(1, 10010, start)).CheckFollows(nil, e, start, national.DefaultPolicy())
	if err != nil {
		t.Errorf("CheckFollows() of a suspended province's head = %v, want nil", err)
	}
}

// The default head has epoch 1, sequence 100 and trust list 3.
func TestWithdrawnProvinceEndsWithItsLastHead(t *testing.T) {
	last := signHead()
	e := newNationalEntry()
	e.Status = national.Withdrawn
	e.LastHead = &national.HeadRef{Epoch: 1, Sequence: 100, Digest: last.Digest}
	for _, test := range []struct {
		name string
		d    *head.Document
		want trust.RefusalCode
	}{
		{"the last head", last, ""},
		{"a head before it", signHead(withEpochSeqTime(1, 99, start)), ""},
		{"a head after it", signHead(asSuccessor), trust.WrongSuccession},
		{"another head under its number", signHead(withTrustList(4)), trust.DigestMismatch},
	} {
		if err := test.d.CheckFollows(nil, e, start, national.DefaultPolicy()); refusalCode(err) != test.want {
			t.Errorf("%s: CheckFollows() = %v, want %q", test.name, err, test.want)
		}
	}
}

// TestContradicts compares heads with the default head, which has epoch 1, sequence 100, trust list
// 3 and 50 leaves.
func TestContradicts(t *testing.T) {
	a := signHead()
	for _, test := range []struct {
		name string
		b    *head.Document
		want bool
	}{
		{"itself", signHead(), false},
		{"next", signHead(asSuccessor), false},
		{"one sequence, another payload", signHead(func(h *head.Head) { h.Issued++ }), true},
		{"higher sequence, lower list", signHead(asSuccessor, withTrustList(2)), true},
		{"lower sequence, higher list", signHead(withEpochSeqTime(1, 99, start), withTrustList(4)), true},
		{"higher sequence, higher list", signHead(asSuccessor, withTrustList(4)), false},
		{"one version, another digest", signHead(asSuccessor, alterListDigest), true},
		{
			"one version, another digest, sequence far away",
			signHead(withEpochSeqTime(1, 9999, start+9999), alterListDigest),
			true,
		},
		{"higher sequence, smaller log", signHead(asSuccessor, withLogSize(49)), true},
		{"one size, another root", signHead(asSuccessor, alterLogRoot), true},
		{"higher sequence, larger log", signHead(asSuccessor, withLogSize(51)), false},
		{"another epoch", signHead(withEpochSeqTime(2, 100, start), withTrustList(1)), false},
		{"another province", signHead(func(h *head.Head) {
			h.Province = "330000"
			h.TrustList.Number = 9
		}), false},
	} {
		for _, pair := range [][2]*head.Document{{a, test.b}, {test.b, a}} {
			if reason, got := head.Contradicts(pair[0], pair[1]); got != test.want || got != (reason != "") {
				t.Errorf("%s: Contradicts(%d, %d) = %q, %v, want %v",
					test.name, pair[0].Sequence, pair[1].Sequence, reason, got, test.want)
			}
		}
	}
}
