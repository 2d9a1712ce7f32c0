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
		must := func(errs ...error) {
			t.Helper()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
		}

		p := startTwoProvinces(t, ctx, oneNode)
		issueAndRevoke := func() string {
			code, handle := p.police.Issue()
			_, err := p.homeNode.Client.PushBatch(
				ctx,
				p.police.Token,
				p.police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)),
			)
			must(err)
			return code
		}

		must(p.otherNode.Stop())
		revokedCode := issueAndRevoke()
		synctest.Wait() // no file changes during the copy
		data := p.homeNode.DataDir()
		image := filepath.Join(t.TempDir(), "data")
		must(copyPrivately(data, image), p.homeNode.Stop(), os.RemoveAll(data), os.Rename(image, data))

		must(
			p.homeNode.Start(),
			p.otherNode.Start(),
			nodetest.WaitForReady(ctx, p.homeNode),
			nodetest.WaitForReady(ctx, p.otherNode),
		)
		assertVerdict(t, "after the crash",
			verifyAt(t, ctx, p.homeNode, verdict.Request{Credential: revokedCode}),
			verdict.Invalid, verdict.CredentialRevoked)
		for _, code := range []string{revokedCode, issueAndRevoke()} {
			waitForVerdict(t, ctx, p.otherNode, code, verdict.Invalid, verdict.CredentialRevoked)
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
