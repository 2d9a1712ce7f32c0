package photos

import "testing"

func TestCount(t *testing.T) {
	s := &Score{ByKind: map[string]int{}}
	s.count([]shot{{"a", "bent", "A"}, {"b", "bent", "B"}, {"c", "far", "C"}}, map[string]string{"a": "A", "b": "C"})
	if s.Read != 1 || s.Wrong != 1 || s.ByKind["bent"] != 1 || s.ByKind["far"] != 0 {
		t.Errorf("count = %+v, want one bent photo read and one wrong text", s)
	}
}

// Each aim is met at its limit, and missed beyond it.
func TestAims(t *testing.T) {
	for beyond, want := range []bool{true, false} {
		r := &Report{PerKind: 100, Readers: []*Score{
			{Name: thisBuild, Read: 582 - beyond, ByKind: map[string]int{"bent": 100, "far": 90 - beyond}, LargeMs: float64(100 + beyond)},
			{Name: "old", LargeMs: 200},
			{Name: zxing, ByKind: map[string]int{"far": 90}},
		}}
		if r.judge("old"); r.Aims.Reads != want || *r.Aims.NoFewer != want || *r.Aims.HalfCPU != want {
			t.Errorf("aims = %v, %v, %v, want each %v", r.Aims.Reads, *r.Aims.NoFewer, *r.Aims.HalfCPU, want)
		}
	}
}
