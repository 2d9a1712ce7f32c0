package keyserver_test

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// BenchmarkSign compares a signature in this process with one by a software key server in another.
// The target is at most 0.5 ms more. A held head includes a sync of the disk of TMPDIR, which
// BenchmarkSync measures alone.
func BenchmarkSign(b *testing.B) {
	message := dsse.PAE(receipt.PayloadType, make([]byte, 500))
	for _, k := range []struct {
		name string
		key  *sm2sig.PrivateKey
	}{{"process", trusttest.NewKey()}, {"held", newKeyInChildProcess(b)}} {
		b.Run("what=receipt/key="+k.name, func(b *testing.B) {
			for b.Loop() {
				trusttest.Must(k.key.Sign(message))
			}
		})

		var number uint64 // the key server refuses to sign a sequence number that it has already passed
		benchmarkHeads := func(provinces ...trust.Province) func(*testing.B) {
			return func(b *testing.B) {
				var group errgroup.Group
				each := uint64(b.N/len(provinces) + 1)
				for _, p := range provinces {
					group.Go(func() (err error) {
						for i := uint64(1); i <= each && err == nil; i++ {
							err = keyservertest.SignHead(k.key, p, 1, number+i, 0)
						}

						return err
					})
				}

				if err := group.Wait(); err != nil {
					b.Fatal(err)
				}

				number += each
			}
		}

		b.Run("what=head/key="+k.name, benchmarkHeads("110000"))
		b.Run(
			"what=head-of-8-at-once/key="+k.name,
			benchmarkHeads("310000", "320000", "330000", "340000", "350000", "360000", "370000", "410000"),
		)
	}
}

// BenchmarkSync appends a line to a file and syncs it.
func BenchmarkSync(b *testing.B) {
	f := trusttest.Must(os.Create(filepath.Join(b.TempDir(), "record")))
	line := make([]byte, 550)
	defer f.Close()

	for b.Loop() {
		_, err := f.Write(line)
		if err := cmp.Or(err, f.Sync()); err != nil {
			b.Fatal(err)
		}
	}
}

const childVariable = "HUTONG_TEST_KEY_SERVER_CHILD"

// newKeyInChildProcess returns a head key of a key server in a child process. The child runs
// BenchmarkSign too: there this function serves until its standard input ends, and then skips the
// benchmark.
func newKeyInChildProcess(b *testing.B) *sm2sig.PrivateKey {
	if os.Getenv(childVariable) != "" {
		fmt.Fprintln(os.Stderr, keyservertest.Start(b).Socket)
		_, _ = io.Copy(io.Discard, os.Stdin)
		b.SkipNow()
	}

	child := exec.Command(trusttest.Must(os.Executable()), "-test.run=^$", "-test.bench=^BenchmarkSign$")
	child.Env = append(os.Environ(), childVariable+"=1")
	in := trusttest.Must(child.StdinPipe())
	out := trusttest.Must(child.StderrPipe())
	if err := child.Start(); err != nil {
		b.Fatal(err)
	}

	b.Cleanup(func() {
		_ = in.Close()
		_ = child.Wait()
	})

	socket, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		b.Fatalf("starting the key server: %v", err)
	}

	client := keyclient.New(keyclient.Config{Socket: strings.TrimSpace(socket), Timeout: time.Minute})
	b.Cleanup(func() { client.Close() })
	return trusttest.Must(client.OpenKey(trusttest.Must(client.Generate(keyclient.RoleHead, ""))))
}
