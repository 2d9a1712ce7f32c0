package issuer

import (
	"context"
	"fmt"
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

// isBareFile reports whether data is a sealed file whose status is recorded under its signed
// ranges.
func isBareFile(data string) bool {
	c, err := formats.Read(data, nil)
	return err == nil && c.IsFileWithoutIdentifier()
}

// newFileReader returns a reader for the authority's sealed files.
func (s *sender) newFileReader(ctx context.Context) (*signedranges.Reader, error) {
	anchors, err := s.anchors(ctx)
	if err != nil {
		return nil, err
	}

	return signedranges.NewReader(anchors, s.authority.Authority), nil
}

// lookupRanges returns the authority's statements about all digests of the targets.
func (s *sender) lookupRanges(ctx context.Context, targets []*target) (map[trust.Digest]api.RangeStatus, error) {
	var digests []trust.Digest
	for _, t := range targets {
		digests = append(digests, t.rangeDigests...)
	}

	statusByDigest := map[trust.Digest]api.RangeStatus{}
	for chunk := range slices.Chunk(digests, api.MaxRanges) {
		statuses, err := retryWhileBusy(ctx, s.notices, func() ([]api.RangeStatus, error) {
			return s.nodeClient.LookupRanges(ctx, s.token, api.RangesRequest{Ranges: chunk})
		})
		if err != nil {
			return nil, err
		}

		if len(statuses) != len(chunk) {
			return nil, fmt.Errorf("the node returned results for %d of %d signed ranges", len(statuses), len(chunk))
		}

		for i, digest := range chunk {
			statusByDigest[digest] = statuses[i]
		}
	}

	return statusByDigest, nil
}

// loadRanges sets the ranges of the targets that are bare files. It sets err on the targets that
// another authority with the same certificate has affirmed.
func (s *sender) loadRanges(c *cobra.Command, targets []*target) error {
	statusByDigest, err := s.lookupRanges(c.Context(), targets)
	if err != nil {
		return err
	}

	s.rangeDigestsBySubject = map[trust.Subject]trust.Digest{}
	for _, t := range targets {
		for _, digest := range t.rangeDigests {
			rangeStatus := statusByDigest[digest]
			s.rangeDigestsBySubject[rangeStatus.Subject] = digest
			t.rangeStates = append(
				t.rangeStates,
				statement.Range{
					Subject:       rangeStatus.Subject,
					FileState:     stateFromStatuses(rangeStatus.Statuses),
					AffirmedTerms: rangeStatus.Terms,
				},
			)
		}

		affirmedByOther := slices.ContainsFunc(
			t.rangeDigests,
			func(d trust.Digest) bool { return statusByDigest[d].AffirmedByOther },
		)
		if affirmedByOther && t.argument != "" { // --digest has no file
			if err := recordRefusal(s.checkBareFileIssuer(c, t), t); err != nil {
				return err
			}
		}
	}

	return nil
}

// checkBareFileIssuer refuses a bare file that the node attributes to another authority. Anybody
// can affirm any digest, so the node needs the file to tell.
func (s *sender) checkBareFileIssuer(c *cobra.Command, t *target) error {
	text, err := t.rereadContent(c)
	if err != nil {
		return err
	}

	history, err := retryWhileBusy(c.Context(), s.notices, func() (api.History, error) {
		return s.nodeClient.FileHistory(c.Context(), s.token, []byte(text))
	})
	if err != nil {
		return err
	}

	if history.Foreign {
		return trust.Refuse(trust.UnknownAuthority, "%s", history.Refusal)
	}

	return nil
}

// withFileDigests returns a request whose affirmations name their files by digest, so that the node
// finds earlier affirmations under any subject key.
func (s *sender) withFileDigests(request api.Events) api.Events {
	request.Events = slices.Clone(request.Events)
	for i, e := range request.Events {
		if e.Kind != statuslog.KindAffirmation.String() || e.Subject == nil {
			continue
		}

		if digest, ok := s.rangeDigestsBySubject[*e.Subject]; ok {
			request.Events[i].File = digest
			request.Events[i].Subject = nil
		}
	}

	return request
}

// digestFlags select a sealed file by its ranges.
type digestFlags struct {
	digests            []trust.Digest
	allowNeverAffirmed bool
}

func addDigestFlags(c *cobra.Command, isAdverse bool) *digestFlags {
	f := new(digestFlags)
	c.Flags().Func(
		"digest",
		"SM3 digest of a signed range of the file, as printed by affirm; repeat the flag for each range",
		func(text string) error {
			// JSON output shows digests without the prefix. checkDigestsKnown catches a checksum of
			// the whole file.
			if !strings.Contains(text, ":") {
				text = statement.RangePrefix + text
			}

			digests, err := statement.ParseRanges(text)
			for _, digest := range digests {
				if !slices.Contains(f.digests, digest) {
					f.digests = append(f.digests, digest)
				}
			}

			return err
		},
	)

	if isAdverse {
		c.Flags().BoolVar(&f.allowNeverAffirmed, "never-affirmed", false,
			"accept a --digest that does not appear in the log, even though it cannot be checked")
	}

	return f
}

// checkDigestsKnown guards against a mistyped --digest, whose event would not affect any file.
// ranges holds the state of each digest, if the flag was given.
func (f *digestFlags) checkDigestsKnown(ranges []statement.Range, notices i18n.Printer) error {
	if len(f.digests) > 0 && !f.allowNeverAffirmed {
		if err := statement.CheckRangesKnown(ranges); err != nil {
			return err
		}
	}

	for i, digest := range f.digests {
		if !ranges[i].HasHistory() {
			notices.Printf("warning: %s did not appear in the log; if that digest is wrong, the statement about it does not affect any file\n",
				digest.Short())
		}
	}

	return nil
}

func printDigests(w i18n.Printer, digests []trust.Digest) {
	for _, d := range digests {
		w.Printf("digest of a signed range: %s\n", statement.FormatRange(d))
	}
}
