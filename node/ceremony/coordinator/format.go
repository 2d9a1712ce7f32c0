package coordinator

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// RaiseFormat has the next list put a format version in force, which holds for all provinces at once. behind are those whose nodes do not
// all read it: from then on they judge nothing and publish nothing until they have a newer program. A version that is not above the published
// one is refused with Rollback.
func (c *Coordinator) RaiseFormat(version int, behind []trust.Province, now trust.Time) error {
	if c.pending != nil {
		return ErrPending
	}
	if c.last != nil && version <= c.last.Policy.FormatVersion {
		return trust.Refuse(trust.Rollback, "format version %d, the published list has %d", version, c.last.Policy.FormatVersion)
	}
	draft := c.Draft
	draft.Policy.FormatVersion, draft.Behind = version, behind
	return c.saveDraft(draft, now)
}

// warnBehind says whom a list leaves behind that raises the format version.
func (c *Coordinator) warnBehind(l *national.List) (lines []string) {
	if c.last == nil || l.Policy.FormatVersion <= c.last.Policy.FormatVersion {
		return nil
	}
	for _, code := range c.Draft.Behind {
		lines = append(lines, fmt.Sprintf("%s: NOT ALL OF ITS NODES READ format version %d: nothing of it can be decided until they have a newer program", code, l.Policy.FormatVersion))
	}
	return lines
}
