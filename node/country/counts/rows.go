package counts

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The kinds of rows.
const (
	kindVerdict  = "verdict"  // verdicts that the cluster gave
	kindSent     = "sent"     // those of them that left a record of use for another cluster
	kindReceived = "received" // records of use from another cluster
)

const (
	// minCount is the smallest count in a report.
	minCount = 10
	// merged stands for several values of a field.
	merged = "*"
)

// plainCode matches the authorities, types and reasons in a row. Such a text is neither markup nor a formula.
var plainCode = regexp.MustCompile(`^([0-9A-Za-z][0-9A-Za-z._:/-]{0,63}|\*|)$`)

// A key is what a row counts. An empty field is unknown, or does not apply.
type key struct {
	Kind      string         `json:"kind"`
	Verifier  trust.Province `json:"verifier,omitzero"` // only for kindReceived
	Home      string         `json:"home,omitzero"`     // the issuing member
	Result    verdict.Result `json:"result"`
	Authority string         `json:"authority,omitzero"` // this and the next two only for kindVerdict
	Type      string         `json:"type,omitzero"`
	Reason    string         `json:"reason,omitzero"` // the first
}

func (k key) compare(o key) int {
	return cmp.Or(cmp.Compare(k.Kind, o.Kind), cmp.Compare(k.Verifier, o.Verifier), cmp.Compare(k.Home, o.Home), cmp.Compare(k.Result, o.Result),
		cmp.Compare(k.Authority, o.Authority), cmp.Compare(k.Type, o.Type), cmp.Compare(k.Reason, o.Reason))
}

// The fields, in the order in which merging gives them up.
const (
	upToReason = iota
	upToType
	upToAuthority
	upToResult
	upToHome
)

// without returns k with the first fields merged. Rows about records of use can only lose their result.
func (k key) without(fields int) key {
	if k.Kind == kindVerdict {
		for _, field := range []*string{&k.Reason, &k.Type, &k.Authority, (*string)(&k.Result), &k.Home}[:fields+1] {
			*field = merged
		}
	} else if fields >= upToResult {
		k.Result = merged
	}
	return k
}

// A row is a key with its count.
type row struct {
	Key   key    `json:"of"`
	Count uint64 `json:"count"`
}

// A table is rows by their keys.
type table map[key]uint64

func (t table) add(rows []row) {
	for _, r := range rows {
		t[r.Key] += r.Count
	}
}

// rows returns t in ascending order.
func (t table) rows() []row {
	rows := make([]row, 0, len(t))
	for _, k := range slices.SortedFunc(maps.Keys(t), key.compare) {
		rows = append(rows, row{k, t[k]})
	}
	return rows
}

// pool returns t with the given fields merged in all rows below floor.
func (t table) pool(floor uint64, fields int) table {
	out := make(table, len(t))
	for k, n := range t {
		if n < floor {
			k = k.without(fields)
		}
		out[k] += n
	}
	return out
}

// merge returns rows of at least minCount, and whether some verdicts are in none of them. Only rows of at least floor keep an
// authority, a type or a reason. docs/formats/daily-counts.md has the steps.
func (t table) merge(floor uint64) (_ []row, few bool) {
	t = t.pool(floor, upToReason).pool(floor, upToType).pool(floor, upToAuthority)
	// A small rest takes in its smallest neighbour. The sum for a home and a result then stays exact, and no subtraction reveals the rest.
	rows := t.rows()
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.Count, b.Count) })
	for _, r := range rows {
		if rest := r.Key.without(upToAuthority); rest != r.Key && t[rest] > 0 && t[rest] < minCount {
			t[rest] += r.Count
			delete(t, r.Key)
		}
	}
	t = t.pool(minCount, upToResult).pool(minCount, upToHome)
	for k, n := range t {
		if n < minCount {
			few = few || k.Kind == kindVerdict
			delete(t, k)
		}
	}
	return t.rows(), few
}
