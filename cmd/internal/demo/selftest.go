package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/crypto/knownanswers"
)

// SelfTest checks this build on this processor. It compares SM2, SM3 and SM4 with known answers,
// and then plays the first chapters of the demo with one node per province. The nodes run in this
// process, because an emulated program cannot start a copy of itself.
func SelfTest(ctx context.Context, out i18n.Printer) (err error) {
	for name, passed := range map[string]bool{
		"SM2": knownanswers.CheckSM2(),
		"SM3": knownanswers.CheckSM3(),
		"SM4": knownanswers.CheckSM4(),
	} {
		if !passed {
			return fmt.Errorf("%s gives a wrong result on this processor; do not run a node here", name)
		}
	}

	dir, err := osfile.MkdirTemp("hutong-self-test-")
	if err != nil {
		return err
	}

	s := newStory(Options{Out: out, Format: FormatTable})
	defer func() { err = errors.Join(err, s.Close(), os.RemoveAll(dir)) }()

	if err := s.createFederation(ctx, dir, "", 1); err != nil {
		return err
	}

	for _, n := range s.Nodes() {
		n.Logger = slog.New(slog.DiscardHandler)
	}

	for _, chapter := range []func(context.Context) error{
		s.playFounding,
		s.playCrossProvince,
		s.playDocuments,
		s.playRejections,
		s.playRevocation,
	} {
		if err := chapter(ctx); err != nil {
			return err
		}
	}

	return s.checkNoUnexpectedVerdicts()
}
