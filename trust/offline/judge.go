package offline

import (
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Judge returns the verdict on a credential, given as text or file content. Unreadable input also gets a verdict.
// q.Now is required. q.Credential is ignored, and q.SubjectKeys is replaced by those of the copy.
func (c *Copy) Judge(credential string, q verdict.Input) *verdict.Verdict {
	q.SubjectKeys = c.SubjectKeys
	read, err := formats.ReadAs(credential, q.As, q.Budget)
	if err != nil {
		return verdict.Unreadable(c.View, err, q)
	}
	return verdict.Judge(c.View, c, read, q)
}
