package list_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestSubjectKeyDigestsAreNewestFirst(t *testing.T) {
	for _, test := range []struct {
		list list.List
		want []trust.Digest
	}{
		{list.List{}, nil},
		{list.List{SubjectKeyDigest: trust.Digest{1}}, []trust.Digest{{1}}},
		{
			list.List{SubjectKeyDigest: trust.Digest{3}, EarlierSubjectKeys: []trust.Digest{{1}, {2}}},
			[]trust.Digest{{3}, {2}, {1}},
		},
	} {
		earlier := slices.Clone(test.list.EarlierSubjectKeys)
		got := test.list.SubjectKeyDigests()
		if !slices.Equal(got, test.want) {
			t.Errorf("SubjectKeyDigests() = %v, want %v", got, test.want)
		}

		if !slices.Equal(earlier, test.list.EarlierSubjectKeys) {
			t.Errorf("SubjectKeyDigests() changed EarlierSubjectKeys from %v to %v",
				earlier, test.list.EarlierSubjectKeys)
		}
	}
}

// A replaced subject key must stay in the list, because old events use it.
func TestSubjectKeysAreKept(t *testing.T) {
	one := trust.Digest{1}
	two := trust.Digest{2}
	for _, test := range []struct {
		name   string
		change func(*list.List)
		want   trust.RefusalCode
	}{
		{"as it was", func(*list.List) {}, ""},
		{"replaced", func(l *list.List) {
			l.SubjectKeyDigest = two
			l.EarlierSubjectKeys = []trust.Digest{one}
		}, ""},
		{"another", func(l *list.List) { l.SubjectKeyDigest = two }, trust.WrongSuccession},
		{"gone", func(l *list.List) { l.SubjectKeyDigest = trust.Digest{} }, trust.WrongSuccession},
	} {
		first := newFirstList()
		next := newFirstList()
		first.SubjectKeyDigest = one
		next.SubjectKeyDigest = one
		test.change(next)
		prev := signWithQuorum(t, first)
		next.Number = 2
		next.Previous = prev.Digest
		if err := signWithQuorum(t, next).CheckKeepsHistory(prev); refusalCode(err) != test.want {
			t.Errorf("%s: CheckKeepsHistory() = %v, want %q", test.name, err, test.want)
		}
	}
}
