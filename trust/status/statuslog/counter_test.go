package statuslog

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// newListWithStatusKeys has an authority that signs by itself (A, two anchors), one that the
// operator signs for (B), and one that first had the operator sign and then got a key (C).
func newListWithStatusKeys(own, renewed, operator, late *sm2sig.PublicKey) *list.List {
	return &list.List{
		Province: "310000",
		Anchors: []list.Anchor{
			{
				ID:           "a1",
				Authority:    "A",
				Status:       list.Withdrawn,
				StatusSigner: list.SignerSelf,
				StatusKeys:   []list.StatusKey{{Key: own, From: 0, Until: new(uint64(100))}},
			},
			{
				ID:           "a2",
				Authority:    "A",
				Status:       list.Granted,
				StatusSigner: list.SignerSelf,
				StatusKeys: []list.StatusKey{
					{Key: renewed, From: 90, Until: new(uint64(95))}, {Key: renewed, From: 100}},
			},
			{ID: "b", Authority: "B", Status: list.Granted, StatusSigner: list.SignerOperator},
			{ID: "c1", Authority: "C", Status: list.Granted, StatusSigner: list.SignerOperator},
			{
				ID:           "c2",
				Authority:    "C",
				Status:       list.Granted,
				StatusSigner: list.SignerSelf,
				StatusKeys:   []list.StatusKey{{Key: late, From: 50}},
			},
		},
		OperatorStatusKeys: []list.StatusKey{{Key: operator, From: 10}, {}},
	}
}

// TestCounterKeysAndSpans checks which keys may sign for an authority at each log position. A signs
// for itself, the operator signs for B, and both may sign for C. A has the key own before position
// 100, and renewed from 90 to 94 and from 100 on. The operator's key counts from 10, and C's key
// late from 50.
func TestCounterKeysAndSpans(t *testing.T) {
	const byAuthority, byOperator = false, true

	own := newKey(t).Public()
	renewed := newKey(t).Public()
	operator := newKey(t).Public()
	late := newKey(t).Public()
	l := newListWithStatusKeys(own, renewed, operator, late)
	tests := []struct {
		name      string
		position  uint64
		province  trust.Province
		authority string
		key       *sm2sig.PublicKey
		operator  bool
		want      IgnoreReason
	}{
		{"own key", 0, "310000", "A", own, byAuthority, NotIgnored},
		{"last position of the span", 99, "310000", "A", own, byAuthority, NotIgnored},
		{"first position after the span", 100, "310000", "A", own, byAuthority, OutsideSpan},
		{"before the span of the renewed key", 89, "310000", "A", renewed, byAuthority, OutsideSpan},
		{"first span of the renewed key", 94, "310000", "A", renewed, byAuthority, NotIgnored},
		{"between its spans", 95, "310000", "A", renewed, byAuthority, OutsideSpan},
		{"its open span", 1 << 40, "310000", "A", renewed, byAuthority, NotIgnored},
		{"another province", 0, "330000", "A", own, byAuthority, WrongProvince},
		{"an unknown authority", 0, "310000", "D", own, byAuthority, UnknownAuthority},
		{"no authority", 20, "310000", "", operator, byAuthority, UnknownAuthority},
		{"another authority's key", 60, "310000", "A", late, byAuthority, NoKey},
		{"an unknown key", 0, "310000", "A", newKey(t).Public(), byAuthority, NoKey},
		{"the operator for B", 10, "310000", "B", operator, byOperator, NotIgnored},
		{"the operator too early", 9, "310000", "B", operator, byOperator, OutsideSpan},
		{"the operator for A", 10, "310000", "A", operator, byOperator, OperatorNotAllowed},
		{"the operator without the mark", 10, "310000", "B", operator, byAuthority, NoKey},
		{"the mark with the authority's own key", 50, "310000", "C", late, byOperator, NoOperatorKey},
		{"the operator for C, which has a key too", 60, "310000", "C", operator, byOperator, NotIgnored},
		{"C itself", 60, "310000", "C", late, byAuthority, NotIgnored},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m := LeafMeta{tt.position, tt.province, tt.authority, 1, tt.key.ID(), tt.operator}
			c := NewCounter(l)
			key, reason := c.KeyAtPosition(m)
			if reason != tt.want {
				t.Errorf("reason from KeyAtPosition() = %q, want %q", reason, tt.want)
			}

			if (key != nil) != (reason == NotIgnored) {
				t.Errorf("KeyAtPosition() = %v, %q, want either a key or a reason", key, reason)
			}

			if key != nil && !key.Equal(tt.key) {
				t.Errorf("KeyAtPosition() = %v, want %v", key, tt.key)
			}

			counts, reason := c.CountLeaf(m)
			if counts != (tt.want == NotIgnored) || reason != tt.want {
				t.Errorf("CountLeaf() = %v, %q, want %q", counts, reason, tt.want)
			}

			if last := c.LastBatchNumbers(); (len(last) == 1) != counts {
				t.Errorf("LastBatchNumbers() = %v after a leaf that counts: %v", last, counts)
			}
		})
	}
}

// A Counter decides which batches in a log take effect. It ignores a batch with an unlisted key, or
// whose number is not above that of its authority's last accepted batch. A signs with the key own,
// and the operator signs for B.
func TestCounterNumbers(t *testing.T) {
	own := newKey(t).Public()
	operator := newKey(t).Public()
	l := newListWithStatusKeys(own, newKey(t).Public(), operator, newKey(t).Public())
	stranger := newKey(t).Public()
	leaf := func(position uint64, authority string, number uint64, key *sm2sig.PublicKey) LeafMeta {
		return LeafMeta{position, "310000", authority, number, key.ID(), key == operator}
	}

	leaves := []LeafMeta{
		leaf(10, "A", 1, own),
		leaf(11, "A", 2, stranger), // consumes no number
		leaf(12, "A", 2, own),
		leaf(13, "A", 2, own), // the same again
		leaf(14, "A", 1, own),
		leaf(15, "B", 3, operator), // a gap from the start
		leaf(16, "A", 9, own),      // a gap
		leaf(17, "A", 3, own),      // a withheld batch arrives too late
		leaf(18, "A", 10, own),
		leaf(19, "B", 4, operator),
	}
	want := []IgnoreReason{
		NotIgnored,
		NoKey,
		NotIgnored,
		NumberNotAbove,
		NumberNotAbove,
		NotIgnored,
		NotIgnored,
		NumberNotAbove,
		NotIgnored,
		NotIgnored,
	}
	wantLast := map[string]uint64{"A": 10, "B": 4}

	// Counting may stop and resume anywhere without a difference.
	for stop := range len(leaves) + 1 {
		t.Run(fmt.Sprintf("resumed at leaf %d", stop), func(t *testing.T) {
			c := NewCounter(l)
			var got []IgnoreReason
			for i, m := range leaves {
				if i == stop {
					c = ResumeCounter(l.Signers(), c.LastBatchNumbers())
				}

				_, reason := c.CountLeaf(m)
				got = append(got, reason)
			}

			if !slices.Equal(got, want) {
				t.Errorf("reasons = %q, want %q", got, want)
			}

			if !maps.Equal(c.LastBatchNumbers(), wantLast) {
				t.Errorf("LastBatchNumbers() = %v, want %v", c.LastBatchNumbers(), wantLast)
			}

			if c.NextBatchNumber("A") != 11 || c.NextBatchNumber("C") != 1 {
				t.Errorf("NextBatchNumber(A), NextBatchNumber(C) = %d, %d, want 11, 1",
					c.NextBatchNumber("A"), c.NextBatchNumber("C"))
			}
		})
	}
}

// An attacker's batch with a huge number blocks the authority's later batches. They count again
// once the trust list ends the stolen key's span before the attacker's batch.
func TestClosingASpanUndoesAnAttackersBatch(t *testing.T) {
	stolen := newKey(t).Public()
	fresh := newKey(t).Public()
	l := &list.List{
		Province: "310000",
		Anchors:  []list.Anchor{{Authority: "A", StatusKeys: []list.StatusKey{{Key: stolen}, {Key: fresh, From: 5}}}},
	}
	leaves := []LeafMeta{
		{Position: 3, Province: "310000", Authority: "A", Number: 1, KeyID: stolen.ID()},
		{Position: 4, Province: "310000", Authority: "A", Number: MaxNumber, KeyID: stolen.ID()},
		{Position: 5, Province: "310000", Authority: "A", Number: 2, KeyID: fresh.ID()},
	}
	ignoreReasons := func() string {
		c := NewCounter(l)
		var s []IgnoreReason
		for _, m := range leaves {
			_, reason := c.CountLeaf(m)
			s = append(s, reason)
		}

		return fmt.Sprintf("%q", s)
	}

	if got, want := ignoreReasons(), `["" "" "number-not-above"]`; got != want {
		t.Errorf("with the span open: %s, want %s", got, want)
	}

	l.Anchors[0].StatusKeys[0].Until = new(uint64(4))
	if got, want := ignoreReasons(), `["" "outside-span" ""]`; got != want {
		t.Errorf("with the span closed at 4: %s, want %s", got, want)
	}
}

// A Counter shares no memory with its arguments or its results.
func TestCounterKeepsNothingThatChanges(t *testing.T) {
	key := newKey(t).Public()
	l := &list.List{
		Province: "310000",
		Anchors:  []list.Anchor{{Authority: "A", StatusKeys: []list.StatusKey{{Key: key, Until: new(uint64(10))}}}},
	}
	last := map[string]uint64{"A": 3}
	c := ResumeCounter(l.Signers(), last)
	last["A"] = 0
	*l.Anchors[0].StatusKeys[0].Until = 0
	c.LastBatchNumbers()["A"] = 0
	counts, reason := c.CountLeaf(LeafMeta{
		Position:  5,
		Province:  "310000",
		Authority: "A",
		Number:    3,
		KeyID:     key.ID(),
		Operator:  false,
	})
	if counts || reason != NumberNotAbove {
		t.Errorf("CountLeaf(3 after 3) = %v, %q, want %q", counts, reason, NumberNotAbove)
	}
}
