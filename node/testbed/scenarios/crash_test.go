package scenarios_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A node starts from the files that it had while it ran, as after kill -9. It still has the
// revocation that it acknowledged while the other province was away, and delivers it.
func TestCrashedNodeKeepsWhatItAcknowledged(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		check := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}

		p := startPair(t, ctx, 1)
		revoke := func() string {
			code, handle := p.police.Issue()
			_, err := p.here.Client.PushBatch(
				ctx,
				p.police.Token,
				p.police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
			)
			check(err)
			return code
		}

		check(p.there.Stop())
		before := revoke()
		synctest.Wait() // no file changes during the copy
		data := p.here.DataDir()
		image := filepath.Join(t.TempDir(), "data")
		check(copyPrivately(data, image), p.here.Stop(), os.RemoveAll(data), os.Rename(image, data))

		check(p.here.Start(), p.there.Start(), nodetest.WaitReady(ctx, p.here), nodetest.WaitReady(ctx, p.there))
		wants(t, "after the crash",
			judge(t, ctx, p.here, verdict.Request{Credential: before}), verdict.Invalid, verdict.CredentialRevoked)
		for _, code := range []string{before, revoke()} {
			becomes(t, ctx, p.there, code, verdict.Invalid, verdict.CredentialRevoked)
		}
	})
}

// copyPrivately copies a directory for its owner alone.
func copyPrivately(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if d.IsDir() {
			return os.Mkdir(filepath.Join(to, name), 0o700)
		}

		data, err := os.ReadFile(filepath.Join(from, name))
		return errors.Join(err, os.WriteFile(filepath.Join(to, name), data, 0o600))
	})
}
