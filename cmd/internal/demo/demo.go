// Package demo shows a newcomer a whole federation without any set-up: a national coordinator,
// three provinces of three nodes each, their issuing authorities, a licence store, a mirror and a
// few credentials.
//
// So that it shows the real system, it creates keys and lists with the code of the commands, and
// runs each node as a process of its own. All files are in one temporary directory and all ports
// are free ones on loopback, so several demos can run at once. With Options.Serve it keeps running,
// and package phone plays the holder's phone. Options.GM adds what the cryptography assessment
// (密评) requires. RunOnFiles replaces the story with the user's own files.
package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/phrase"
)

// ErrDiffers is returned when a verdict is not the expected one. The output marks the line.
var ErrDiffers = errors.New("a verdict differs from the expected one")

// Options configures the demo.
type Options struct {
	Binary string // path of this program, which also runs the nodes
	Form   Form
	GM     bool   // use TLCP, key servers, certificates and protected files, and end by tampering with the files
	Serve  bool   // keep the nodes running until the context is done
	Keep   string // if set, save the story's documents in this directory
	Out    i18n.Printer
	Errors i18n.Printer // for errors that do not end the demo; may be zero
}

// Run plays the story. It returns ErrDiffers if a verdict is unexpected, and another error if a
// step fails. It stops all nodes and removes the temporary directory before it returns.
func Run(ctx context.Context, o Options) error {
	if o.GM && runtime.GOOS != "linux" {
		return errors.New("--gm needs Linux, because the key server runs only there")
	}

	dir, err := osfile.MkdirTemp("hutong-demo-")
	if err != nil {
		return fmt.Errorf("creating a directory for the demo: %w", err)
	}

	return errors.Join(newStory(o).play(ctx, dir, o), os.RemoveAll(dir))
}

func newStory(o Options) *story {
	w := &world{passphrase: rand.Text()}
	if o.GM {
		w.gm = &gm{binary: o.Binary, passphrase: []byte(w.passphrase)}
	}

	return &story{world: w, report: &report{out: o.Out, form: o.Form}, valid: map[*member]issued{}, keep: o.Keep}
}

// play leaves its files in dir.
func (s *story) play(ctx context.Context, dir string, o Options) (err error) {
	defer func() {
		if s.mirror != nil {
			_ = s.mirror.Stop()
		}

		_ = s.Close() // after an interrupt, nodes that are still starting do not exit cleanly
		_ = s.visit.store.Stop()
		if s.gm != nil {
			// last, because a stopping node seals its audit log
			_ = localnet.Parallel(s.gm.keyServers, (*localnet.KeyServer).Stop)
			err = errors.Join(err, os.RemoveAll(s.gm.sockets))
		}
	}()

	if err := s.create(ctx, dir, o.Binary, nodesEach); err != nil {
		return err
	}

	stopBuilder, err := s.offerVerifier(o)
	if err != nil {
		return err
	}
	defer stopBuilder() // before the nodes, which would wait for a request that waits for the build

	host := s.members[0] // the story leaves its nodes and its authority intact
	host.operated = true
	if o.Serve {
		s.keep = cmp.Or(o.Keep, filepath.Join(dir, "documents"))
	}

	if o.Serve && !o.GM {
		if err := s.writeTokens(host, dir); err != nil {
			return err
		}
	}

	start := time.Now()
	if err := s.tell(ctx); err != nil {
		return err
	}

	if err = s.summary(time.Since(start)); err == nil && o.Serve {
		err = s.serve(ctx, host, dir)
	} else if !o.GM && s.form != JSON {
		s.out.Printf("\nTo try the console in a browser: hutong demo --serve\n")
	}

	return errors.Join(s.outcome(), err)
}

// serve says what to try, and waits until ctx is done or a process exits. tokens is the directory
// of the token files.
func (s *story) serve(ctx context.Context, host *member, tokens string) (err error) {
	if s.form != Short {
		s.printNodes()
	}

	if s.gm != nil {
		err = s.showGM(host)
	} else {
		page, failure := s.openPhone(ctx)
		if failure != nil {
			return failure
		}

		defer page.Close()

		err = errors.Join(s.showSharing(tokens), s.showConsole(host, tokens, page.URL))
	}

	for err == nil && delay.Sleep(ctx, time.Second) == nil {
		err = errors.Join(s.CheckAlive(), s.visit.store.CheckAlive())
	}

	return err
}

func (s *story) outcome() error {
	if n := len(s.wrongs); n > 0 {
		return fmt.Errorf("%w: %d of %d lines", ErrDiffers, n, s.lines)
	}

	return nil
}

// A Summary is the last line of the story in JSON output.
type Summary struct {
	Line          // step is "summary"; ms is the duration of the story
	Lines int     `json:"lines"`
	Wrong int     `json:"wrong"`
	P50   float64 `json:"p50ms"`   // from an acknowledgement in one province to the verdict in another
	Worst float64 `json:"worstms"` // maximum of the same delays
}

// An Address is a node that --serve keeps running.
type Address struct {
	Line        // step is "serving"; at is the province
	URL  string `json:"url"`

	// Only with Options.GM:
	Config string   `json:"config,omitempty"`
	Dir    string   `json:"dir,omitempty"` // the province's key directory
	Env    []string `json:"env,omitempty"` // NAME=value, for an operator's commands
}

func (s *story) summary(took time.Duration) error {
	sum := Summary{
		Line:  Line{Step: phrase.Word("summary"), MS: ms(took)},
		Lines: s.lines,
		Wrong: len(s.wrongs),
		P50:   s.percentile(0.5),
		Worst: s.percentile(1),
	}
	switch s.form {
	case JSON:
		return json.NewEncoder(s.out.Out).Encode(sum)
	case Short:
		_, err := io.WriteString(s.out.Out, s.out.Sprintf(`
%d of %d steps went as expected, in %.0f s; --table lists them.
A change reached the other provinces in %.0f ms (median).
`, sum.Lines-sum.Wrong, sum.Lines, took.Seconds(), sum.P50))
		return err
	}

	_, err := io.WriteString(s.out.Out, s.out.Sprintf(`
From the acknowledgement to the verdict in another province:
  p50 %.0f ms, worst %.0f ms, %d changes
%d lines, %d differ from the expected, %.1f s
`, sum.P50, sum.Worst, len(s.delays), sum.Lines, sum.Wrong, took.Seconds()))
	return err
}

// printNodes prints the running nodes and some commands to try.
func (s *story) printNodes() {
	s.heading("Nodes:")
	for _, m := range s.members {
		for _, n := range m.cluster.Nodes {
			switch {
			case !n.IsRunning():
			case s.form == JSON:
				a := Address{Line: Line{Step: phrase.Word("serving"), At: string(m.Code)}, URL: n.Client.BaseURL()}
				if s.gm != nil {
					a.Config = n.ConfigFile
					a.Dir = m.Dir()
					a.Env = m.operatorEnv(n)
				}

				_ = json.NewEncoder(s.out.Out).Encode(a)
			default:
				s.out.Printf("  %s  %s  %s\n", m.short, n.Name, n.Client.BaseURL())
			}
		}
	}

	if s.form == JSON || s.gm != nil {
		return
	}

	s.out.Printf("  %s  %s  %s\n", s.members[0].short, s.mirror.Name, s.mirror.URL())
	s.heading("Try:")
	at := s.Clusters[2].Nodes[0].Client.BaseURL()
	if s.keep != "" {
		s.out.Printf("  hutong verify --node %s %s/*\n", at, s.keep)
	}

	s.out.Printf("  curl -s '%s/readyz?verbose'\n  curl -s %s/v1/node\n", at, at)
	s.out.Printf("  curl -s -H 'Content-Type: text/plain' %s/v1/verify --data-raw \\\n    '%s'\n",
		at, s.valid[s.members[0]].text)
}
