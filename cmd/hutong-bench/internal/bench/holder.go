package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/keys/keyholder"
	"github.com/hutong-project/hutong/node/keys/keyholder/holder"
	"github.com/hutong-project/hutong/node/keys/keyholder/holdertest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// A HolderReport compares signatures by a key holder with signatures in the process. Times are medians in milliseconds.
type HolderReport struct {
	Statements []HolderFigures `json:"statements"`
	Sync       float64         `json:"syncMs"`
	Together   float64         `json:"eightHeadsOverOne"` // rate of heads for eight provinces at once, over the rate for one
}

// HolderFigures are the times for one kind of statement.
type HolderFigures struct {
	Kind    string  `json:"kind"`
	Process float64 `json:"processMs"`
	Held    float64 `json:"heldMs"`
	HeldP99 float64 `json:"heldP99Ms"`
	More    float64 `json:"moreMs"`
	Ratio   float64 `json:"ratio"`
}

// Print writes the report as text.
func (r *HolderReport) Print(w io.Writer) {
	for _, f := range r.Statements {
		fmt.Fprintf(w, "%-8s in the process %.3f ms, held %.3f ms (p99 %.3f): %.1f ×, %.3f ms more (goal: at most 0.5)\n",
			f.Kind, f.Process, f.Held, f.HeldP99, f.Ratio, f.More)
	}
	fmt.Fprintf(w, "an append with a sync alone: %.3f ms\nheads of 8 provinces at once: %.2f × the rate of one\n", r.Sync, r.Together)
}

// ServeHolder is the child process of Holder. It prints a line when it is ready.
func ServeHolder(ctx context.Context, dir string) error {
	cfg := holder.Config{Dir: dir, Passphrase: []byte(rand.Text())}
	if err := holder.Create(dir, cfg.Passphrase); err != nil {
		return err
	}
	s, err := holder.Open(cfg)
	if err != nil {
		return err
	}
	defer s.Close()
	l, err := holder.Listen(filepath.Join(dir, "socket"))
	if err != nil {
		return err
	}
	fmt.Println()
	return s.Serve(ctx, l)
}

// Holder measures each workload for d. binary is this program.
func Holder(ctx context.Context, binary string, d time.Duration) (*HolderReport, error) {
	dir, err := os.MkdirTemp("", "hutong-holder")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	child := exec.Command(binary, "holder-server", dir)
	child.Stderr = os.Stderr
	ready := must(child.StdoutPipe())
	if err := child.Start(); err != nil {
		return nil, err
	}
	defer child.Wait()
	defer child.Process.Kill()
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("starting the key holder: %w", err)
	}
	client := keyholder.New(keyholder.Config{Socket: filepath.Join(dir, "socket"), Timeout: time.Minute})
	defer client.Close()
	file, err := client.Generate(keyholder.RoleHead, "")
	if err != nil {
		return nil, err
	}
	baseline, err := os.Create(filepath.Join(dir, "baseline"))
	if err != nil {
		return nil, err
	}
	defer baseline.Close()
	return compareHeld(ctx, d, must(client.Open(file)), baseline)
}

func compareHeld(ctx context.Context, d time.Duration, held *sm2sig.PrivateKey, baseline *os.File) (*HolderReport, error) {
	message := dsse.PAE(receipt.PayloadType, make([]byte, 500))
	single := func(call func() error) *workload { return newWorkload(1, 1, func(int) func() error { return call }) }
	receipts := func(key *sm2sig.PrivateKey) *workload {
		return single(func() error {
			_, err := key.Sign(message)
			return err
		})
	}
	heads := func(key *sm2sig.PrivateKey, provinces ...trust.Province) *workload {
		return newWorkload(len(provinces), 1, func(i int) func() error {
			var number uint64
			return func() error {
				number++
				return holdertest.SignHead(key, provinces[i], 1, number, 0)
			}
		})
	}
	syncs := single(func() error {
		_, err := baseline.Write(message)
		return cmp.Or(err, baseline.Sync())
	})
	local := must(sm2sig.Generate(nil))
	localReceipts, heldReceipts, localHeads, heldHeads := receipts(local), receipts(held), heads(local, "110000"), heads(held, "110000")
	together := heads(held, "310000", "320000", "330000", "340000", "350000", "360000", "370000", "410000")
	if err := alternate(ctx, d, localReceipts, heldReceipts, localHeads, heldHeads, together, syncs); err != nil {
		return nil, err
	}
	r := &HolderReport{
		Statements: []HolderFigures{holderFigures("receipt", localReceipts, heldReceipts), holderFigures("head", localHeads, heldHeads)},
		Together:   together.over(heldHeads),
	}
	r.Sync, _ = syncs.latencies().percentiles(time.Millisecond, 3)
	return r, nil
}

func holderFigures(kind string, local, held *workload) HolderFigures {
	f := HolderFigures{Kind: kind}
	f.Process, _ = local.latencies().percentiles(time.Millisecond, 3)
	f.Held, f.HeldP99 = held.latencies().percentiles(time.Millisecond, 3)
	f.More, f.Ratio = round(f.Held-f.Process, 3), round(f.Held/f.Process, 2)
	return f
}
