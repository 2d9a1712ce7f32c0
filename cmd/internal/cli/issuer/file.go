package issuer

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// isBareFile reports whether data is a sealed file whose status is stated by its ranges.
func isBareFile(data string) bool {
	c, err := formats.Read(data, nil)
	return err == nil && c.IsBareFile()
}

// readFile returns what the authority has signed of a file.
func (s *sender) readFile(ctx context.Context, data string) (none signedranges.File, _ error) {
	d, err := s.trustList(ctx)
	if err != nil {
		return none, err
	}

	return signedranges.NewReader(d.Anchors, s.authority.Authority).Read(data)
}

// A signedRange has the authority's own statements about one range of a file.
type signedRange struct{ api.CredentialStatus }

func (r signedRange) known() bool { return len(r.Statuses)+len(r.Affirmations) > 0 }

// licence returns the subject of the licence that the range is linked to, or nil.
func (r signedRange) licence() *trust.Subject {
	if len(r.Affirmations) == 0 {
		return nil
	}

	return r.Affirmations[0].Licence
}

func (r signedRange) adverse() bool {
	return len(r.Statuses) > 0 && r.Statuses[0].Status != statuslog.StatusValid
}

func (s *sender) lookUpRanges(ctx context.Context, digests []trust.Digest) (all []signedRange, _ error) {
	if s.rangeDigests == nil {
		s.rangeDigests = map[trust.Subject]trust.Digest{}
	}

	for _, d := range digests {
		status, err := s.lookUp(ctx, api.StatusRequest{File: d, Consistency: "linearizable"})
		if err != nil {
			return nil, err
		}

		s.rangeDigests[status.Subject] = d
		all = append(all, signedRange{status})
	}

	return all, nil
}

// withDigests returns a request whose affirmations name their files by digest, so that the node
// finds earlier ones under any subject key.
func (s *sender) withDigests(in api.Events) api.Events {
	in.Events = slices.Clone(in.Events)
	for i, e := range in.Events {
		if e.Kind != statuslog.KindAffirmation.String() || e.Subject == nil {
			continue
		}

		if digest, known := s.rangeDigests[*e.Subject]; known {
			in.Events[i].File = digest
			in.Events[i].Subject = nil
		}
	}

	return in
}

// fileFlags select a sealed file by its ranges.
type fileFlags struct {
	digests []trust.Digest
	unknown bool
}

func addFileFlags(c *cobra.Command, adverse bool) *fileFlags {
	f := new(fileFlags)
	c.Flags().Func(
		"digest",
		"SM3 of a signed range of a file, as affirm printed it; repeat it for each range",
		func(text string) error {
			d, err := trust.ParseDigest(strings.ToLower(text))
			if !slices.Contains(f.digests, d) {
				f.digests = append(f.digests, d)
			}

			return err
		},
	)

	if adverse {
		c.Flags().BoolVar(
			&f.unknown,
			"never-affirmed",
			false,
			"accept a --digest about which the log has nothing, although it cannot be checked",
		)
	}

	return f
}

// changeFile gives the status of e to a file, or to the ranges of the flags if data is empty.
func (s *sender) changeFile(c *cobra.Command, f *fileFlags, data string, e statuslog.Event, wait bool) error {
	digests := f.digests
	if data != "" {
		file, err := s.readFile(c.Context(), data)
		if err != nil {
			return err
		}

		digests = file.Ranges
	}

	ranges, err := s.lookUpRanges(c.Context(), digests)
	if err != nil {
		return err
	}

	if data == "" && !f.unknown && !slices.ContainsFunc(ranges, signedRange.known) {
		return errors.New(
			"this authority has stated nothing about that digest; nothing was sent. It must be the SM3 of the signed range, not of the whole file. Give the file itself, or add --never-affirmed if you are sure",
		)
	}

	statements, err := statementsAbout(ranges, e)
	if err != nil {
		return err
	}

	for _, stated := range statements {
		if err := statement.CheckCurrent(stated, nodeStates{c.Context(), s}); err != nil {
			return err
		}
	}

	events, err := s.expand(c.Context(), statements...)
	if err != nil {
		return err
	}

	out, sendErr := s.send(c.Context(), events, wait)
	if out == nil {
		return sendErr
	}

	for i, r := range ranges {
		if data == "" && !r.known() {
			s.notices.Printf(
				"warning: the log had nothing about %s; if that digest is wrong, the statement about it reaches no file\n",
				digests[i].Short(),
			)
		}
	}

	out.Digests = digests
	e.Effective = events[0].Effective // signing sets it
	err = s.report(c, out, e, api.StatusRequest{})
	if sendErr != nil {
		return sendErr
	}

	return err
}

// statementsAbout returns e for each range that it would change. A correction names the batch, and
// reaches each range's event in it.
func statementsAbout(ranges []signedRange, e statuslog.Event) (all []statement.Statement, _ error) {
	for _, r := range ranges {
		own := statement.Statement{Event: e, Own: stateOf(r.Statuses), Linked: r.licence()}
		own.Kind = statuslog.KindFile
		own.Subject = r.Subject
		own.Corrects = nil
		switch {
		case e.Status == statuslog.StatusValid && !r.adverse():
			continue
		case !r.adverse() || e.Status.Final():
		case e.Corrects != nil && e.Corrects.Position == r.Statuses[0].Position.Position:
			own.Corrects = new(statuslog.EventRef(r.Statuses[0].Position))
		case r.Statuses[0].Status.Final():
			return nil, errFinal(r.Statuses[0])
		}

		all = append(all, own)
	}

	if len(all) == 0 && slices.ContainsFunc(ranges, func(r signedRange) bool { return r.licence() != nil }) {
		return nil, errors.New(
			"the file has no status of its own; nothing was sent. Lift that of its licence with --identifier",
		)
	}

	if len(all) == 0 {
		return nil, errors.New(
			"the file has no status to lift; nothing was sent. `hutong issuer affirm` states that a file is in force",
		)
	}

	return all, nil
}

func printDigests(w i18n.Printer, digests []trust.Digest) {
	for _, d := range digests {
		w.Printf("digest of a signed range: %s\n", d)
	}
}
