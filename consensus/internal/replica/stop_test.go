package replica

import (
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Each reason to stop has an exit code and a remedy of its own.
func TestNewDiskStopError(t *testing.T) {
	for _, test := range []struct {
		err    error
		code   int
		remedy string
	}{
		{syscall.EIO, ExitStorage, remedyStorage},
		{syscall.ENOSPC, ExitDiskFull, remedyDiskFull},
		{disk.ErrHung, ExitDiskHung, remedyDiskHung},
		{disk.NewCorruptionError("log.db", io.ErrUnexpectedEOF), ExitCorruptState, remedyCorrupt},
		{syscall.EMFILE, ExitFileLimit, remedyFileLimit},
		{disk.NewCorruptionError("log.db", syscall.ENFILE), ExitFileLimit, remedyFileLimit},
	} {
		got := newDiskStopError(fmt.Errorf("opening: %w", test.err))
		if got.Code != test.code {
			t.Errorf("newDiskStopError(%v): Code = %v, want %v", test.err, got.Code, test.code)
		}

		if got.Remedy != test.remedy {
			t.Errorf("newDiskStopError(%v): Remedy = %q, want %q", test.err, got.Remedy, test.remedy)
		}
	}
}
