package offline

import (
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Judge answers q about a credential: its text, or the bytes of a file. What cannot be read is a verdict, too.
func (c *Copy) Judge(credential string, q verdict.Input) *verdict.Verdict {
	q.SubjectKeys = c.SubjectKeys
	read, err := formats.Read(credential, q.Budget)
	if err != nil {
		return verdict.Unreadable(c.View, err, q)
	}
	return verdict.Judge(c.View, c, read, q)
}
