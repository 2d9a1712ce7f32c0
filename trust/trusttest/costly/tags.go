package costly

import (
	"strings"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// Tags returns an unsigned document whose expiry tag refers to the same text object many times.
func Tags(references int) ofdtest.Files {
	const reference = `<ofd:ObjectRef PageRef="1">7001</ofd:ObjectRef>`
	return ofdtest.Document().
		WithTags("有效期至", "2020年01月01日").
		Replace(ofdtest.TagFile, reference, strings.Repeat(reference, references))
}
