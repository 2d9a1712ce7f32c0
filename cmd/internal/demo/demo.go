// Package demo shows a newcomer a whole federation without any set-up: a national coordinator,
// three provinces of three nodes each, their issuing authorities, a licence store, a mirror and a
// few credentials.
//
// To show the real system, it creates keys and lists with the same code as the commands, and runs
// each node as a separate process. It keeps all files in one temporary directory and uses free
// loopback ports, so several demos can run at once. With Options.Serve it keeps running, and
// package phone simulates the holder's phone. Options.GM adds what the cryptography assessment (密评)
// requires. RunOnFiles replaces the story with the user's own files.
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

// ErrUnexpectedVerdict is returned when a verdict is not the expected one. The output marks the
// line.
var ErrUnexpectedVerdict = errors.New("a verdict differs from the expected one")

// Options configures the demo.
type Options struct {
	Binary  string // path of this program, which also runs the nodes
	Format  Format
	GM      bool   // use TLCP, key servers, certificates and protected files, and end by tampering with the files
	Serve   bool   // keep the nodes running until the context is done
	SaveDir string // if set, save the story's documents in this directory
	Out     i18n.Printer
	ErrOut  i18n.Printer // for errors that do not end the demo; may be zero
}

// Run plays the story. It returns ErrUnexpectedVerdict if a verdict is unexpected, and another
// error if a step fails. It stops all nodes and removes the temporary directory before it returns.
func Run(ctx context.Context, opts Options) error {
	if opts.GM && runtime.GOOS != "linux" {
		return errors.New("--gm requires Linux, because the key server runs only on Linux")
	}

	dir, err := osfile.MkdirTemp("hutong-demo-")
	if err != nil {
		return fmt.Errorf("creating a directory for the demo: %w", err)
	}

	return errors.Join(newStory(opts).run(ctx, dir, opts), os.RemoveAll(dir))
}

func newStory(opts Options) *story {
	w := &demoFederation{passphrase: rand.Text()}
	if opts.GM {
		w.gm = &gmSetup{binary: opts.Binary, passphrase: []byte(w.passphrase)}
	}

	return &story{
		demoFederation:   w,
		stepReporter:     &stepReporter{out: opts.Out, format: opts.Format},
		validCredentials: map[*member]issuedCredential{},
		saveDir:          opts.SaveDir,
	}
}

// run sets up the federation, plays the story and stops all processes. It leaves its files in dir.
func (s *story) run(ctx context.Context, dir string, opts Options) (err error) {
	defer func() {
		if s.mirror != nil {
			_ = s.mirror.Stop()
		}

		_ = s.Close() // after an interrupt, nodes that are still starting do not exit cleanly
		_ = s.scenario.storeProcess.Stop()
		if s.gm != nil {
			// Stop the key servers last, because a node seals its audit log when it stops.
			_ = localnet.Parallel(s.gm.keyServers, (*localnet.KeyServer).Stop)
			err = errors.Join(err, os.RemoveAll(s.gm.socketDir))
		}
	}()

	if err := s.createFederation(ctx, dir, opts.Binary, nodesPerProvince); err != nil {
		return err
	}

	consoleProvince := s.members[0] // the story leaves its nodes and its authority intact
	consoleProvince.clusterSigns = true
	if opts.Serve {
		s.saveDir = cmp.Or(opts.SaveDir, filepath.Join(dir, "documents"))
	}

	if opts.Serve && !opts.GM {
		if err := s.writeTokens(consoleProvince, dir); err != nil {
			return err
		}
	}

	start := time.Now()
	if err := s.playChapters(ctx); err != nil {
		return err
	}

	if err = s.printSummary(time.Since(start)); err == nil && opts.Serve {
		err = s.serve(ctx, consoleProvince, dir)
	} else if !opts.GM && s.format != FormatJSON {
		s.out.Printf("\nTo try the console in a browser: hutong demo --serve\n")
	}

	return errors.Join(s.checkNoUnexpectedVerdicts(), err)
}

// serve prints what to try, and waits until ctx is done or a process exits.
func (s *story) serve(ctx context.Context, consoleProvince *member, tokenDir string) (err error) {
	if s.format != FormatShort {
		s.printNodes()
	}

	if s.gm != nil {
		err = s.printGMCommands(consoleProvince)
	} else {
		phoneServer, openErr := s.openPhone(ctx)
		if openErr != nil {
			return openErr
		}

		defer phoneServer.Close()

		err = errors.Join(
			s.printSharingRequest(tokenDir),
			s.printConsoleGuide(consoleProvince, tokenDir, phoneServer.URL),
		)
	}

	for err == nil && delay.Sleep(ctx, time.Second) == nil {
		err = errors.Join(s.CheckAlive(), s.scenario.storeProcess.CheckAlive())
	}

	return err
}

func (s *story) checkNoUnexpectedVerdicts() error {
	if n := len(s.failedLines); n > 0 {
		return fmt.Errorf("%w: %d of %d lines", ErrUnexpectedVerdict, n, s.lineCount)
	}

	return nil
}

// A SummaryLine is the last line of the story in JSON output.
type SummaryLine struct {
	StepLine         // Step is "summary"; MS is the duration of the story
	Lines    int     `json:"lines"`
	Wrong    int     `json:"wrong"`
	P50      float64 `json:"p50ms"`   // median delay from an acknowledgement to the verdict in another province
	Worst    float64 `json:"worstms"` // maximum of the same delays
}

// A NodeLine is the line of JSON output for a node that --serve keeps running.
type NodeLine struct {
	StepLine        // Step is "serving"; At is the province
	URL      string `json:"url"`

	// The remaining fields are set only with Options.GM.
	Config string   `json:"config,omitempty"`
	Dir    string   `json:"dir,omitempty"` // the province's key directory
	Env    []string `json:"env,omitempty"` // NAME=value, for an operator's commands
}

func (s *story) printSummary(elapsed time.Duration) error {
	summary := SummaryLine{
		StepLine: StepLine{Step: phrase.Word("summary"), MS: milliseconds(elapsed)},
		Lines:    s.lineCount,
		Wrong:    len(s.failedLines),
		P50:      s.delayPercentile(0.5),
		Worst:    s.delayPercentile(1),
	}
	switch s.format {
	case FormatJSON:
		return json.NewEncoder(s.out.Out).Encode(summary)
	case FormatShort:
		_, err := io.WriteString(s.out.Out, s.out.Sprintf(`
%d of %d steps went as expected, in %.0f s; --table lists them.
A change reached the other provinces in %.0f ms (median).
`, summary.Lines-summary.Wrong, summary.Lines, elapsed.Seconds(), summary.P50))
		return err
	}

	_, err := io.WriteString(s.out.Out, s.out.Sprintf(`
Time from the acknowledgement to the verdict in another province:
  p50 %.0f ms, worst %.0f ms, %d changes
%d lines, %d not as expected, %.1f s
`, summary.P50, summary.Worst, len(s.delaysMS), summary.Lines, summary.Wrong, elapsed.Seconds()))
	return err
}

// printNodes prints the running nodes and some commands to try.
func (s *story) printNodes() {
	s.printHeading("Nodes:")
	for _, m := range s.members {
		for _, n := range m.cluster.Nodes {
			switch {
			case !n.IsRunning():
			case s.format == FormatJSON:
				line := NodeLine{
					StepLine: StepLine{Step: phrase.Word("serving"), At: string(m.Code)},
					URL:      n.Client.BaseURL(),
				}
				if s.gm != nil {
					line.Config = n.ConfigFile
					line.Dir = m.Dir()
					line.Env = m.operatorEnv(n)
				}

				_ = json.NewEncoder(s.out.Out).Encode(line)
			default:
				s.out.Printf("  %s  %s  %s\n", m.displayName, n.Name, n.Client.BaseURL())
			}
		}
	}

	if s.format == FormatJSON || s.gm != nil {
		return
	}

	s.out.Printf("  %s  %s  %s\n", s.members[0].displayName, s.mirror.Name, s.mirror.URL())
	s.printHeading("Try:")
	nodeURL := s.Clusters[2].Nodes[0].Client.BaseURL()
	if s.saveDir != "" {
		s.out.Printf("  hutong verify --node %s %s/*\n", nodeURL, s.saveDir)
	}

	s.out.Printf("  curl -s '%s/readyz?verbose'\n  curl -s %s/v1/node\n", nodeURL, nodeURL)
	s.out.Printf("  curl -s -H 'Content-Type: text/plain' %s/v1/verify --data-raw \\\n    '%s'\n",
		nodeURL, s.validCredentials[s.members[0]].text)
}
