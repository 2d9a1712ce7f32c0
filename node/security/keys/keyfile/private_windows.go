package keyfile

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

func checkPrivate(f *os.File, _ fs.FileInfo) error {
	if err := osfile.CheckACL(f); err != nil {
		return fmt.Errorf("opening key file %s: %w", f.Name(), err)
	}

	return nil
}
