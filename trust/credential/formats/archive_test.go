package formats

import (
	"archive/zip"
	"compress/flate"
	"io"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
)

// An entry with another compression method is rejected even if it inflates, because an archiver
// would extract other bytes.
func TestArchiveCompressionMethod(t *testing.T) {
	const deflate64 = 9
	for _, method := range []uint16{zip.Deflate, deflate64} {
		var file strings.Builder
		w := zip.NewWriter(&file)
		w.RegisterCompressor(method, func(w io.Writer) (io.WriteCloser, error) {
			return flate.NewWriter(w, flate.BestSpeed)
		})

		if _, err := w.CreateHeader(&zip.FileHeader{Name: "a.ofd", Method: method}); err != nil {
			t.Fatal(err)
		}

		if err := w.Close(); err != nil {
			t.Fatal(err)
		}

		_, extractErr := extractFromArchive(file.String(), budget.New(1<<30, nil))
		if (extractErr == nil) != (method == zip.Deflate) {
			t.Errorf("extractFromArchive() with method %d = %v, want only Deflate accepted", method, extractErr)
		}
	}
}
