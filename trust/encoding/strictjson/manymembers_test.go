package strictjson

import (
	"fmt"
	"strings"
	"testing"
)

// An object with very many fields avoids the quadratic fast path and gives the same result.
func TestManyMembers(t *testing.T) {
	for _, n := range []int{maxFastPathFields, maxFastPathFields + 1, 20_000} {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, `,"m%d":%d`, i, i)
		}

		text := "{" + b.String()[1:] + "}"
		if _, plain := readPlainObject(text, nil); plain != (n <= maxFastPathFields) {
			t.Errorf("%d members: read plainly = %v", n, plain)
		}

		if members, err := ReadFlatObject([]byte(text), nil); err != nil || len(members) != n {
			t.Errorf("%d members: ReadFlatObject = %d, %v", n, len(members), err)
		}
	}
}
