package draw

import (
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// OpenUnsigned opens every file of a package, as if it were a seal's picture.
func OpenUnsigned(file []byte, b *budget.Budget) (*Document, error) {
	files, err := ofd.OpenSealPicture(file, b)
	if err != nil {
		return nil, err
	}

	return newDocument(files, b)
}
