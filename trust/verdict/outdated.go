package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust/registry"
)

// outdated returns the answer to every question at a node that does not know the rules which the national list has put in force; nil: it
// knows them.
func outdated(view *registry.View, q Input) *Verdict {
	version := view.UnreadFormat()
	if version == 0 {
		return nil
	}
	v := newVerdict(q)
	v.Evidence.NationalList = view.National.Sequence
	v.find(FormatNotRead, fmt.Sprintf("national list %d asks for format version %d", view.National.Sequence, version))
	return v.conclude()
}
