package issuer

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// issuerChange returns revoke, suspend or reinstate. If choices is not empty, it is the help of
// --status.
func issuerChange(verb, short string, status statuslog.Status, choices string) *cobra.Command {
	e := statuslog.Event{Kind: statuslog.KindCredential, Status: status}
	c := cli.Command(verb+" (FILE | CODE | IDENTIFIER)", nil, short)
	file := addFileFlags(c, status != statuslog.StatusValid)
	which := addCredentialFlags(c, "digest")
	if status != statuslog.StatusValid {
		c.Use += "…"
		checkOne := c.Args
		c.Args = func(c *cobra.Command, args []string) error { return checkOne(c, args[:min(len(args), 1)]) }
	}

	c.SetFlagErrorFunc(explainFlag)
	c.Flags().StringVar(&e.Reason, "reason", "", "the reason, without personal data")
	c.Flags().StringVar(&e.SourceStatusCode, "source-status-code", "",
		"the status code of the authority's own system, verbatim")
	cli.TimeFlag(c, &e.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	wait := c.Flags().Bool(
		"wait-replicated",
		false,
		"wait until another province has the change, so that it survives the loss of the whole cluster",
	)
	if choices != "" {
		cli.ParsedFlag(c, &e.Status, parseStatus, "status", status.String(), choices)
	}

	cli.ParsedFlag(
		c,
		&e.Corrects,
		parseRef,
		"corrects",
		"",
		"POSITION or POSITION/INDEX of the event whose final status is reversed",
	)

	return withSender(c, func(s *sender, args []string) error {
		if slices.ContainsFunc(args, cli.IsFolder) {
			return errors.New("only `hutong issuer affirm` takes a folder; name each file whose status changes")
		}

		if len(args) > 1 && e.Status == statuslog.StatusValid { // revoke --status valid
			return statement.ErrReinstatesInBulk
		}

		if len(args) > 1 && e.Corrects != nil {
			return errors.New("--corrects applies to one credential at a time")
		}

		s.waitReplicated = *wait
		ch := &change{
			sender: s,
			c:      c,
			event:  e,
			flags:  file,
			files:  sync.OnceValues(func() (*signedranges.Reader, error) { return s.fileReader(c.Context()) }),
		}
		j := job{c: c, many: len(args) > 1, read: ch.read, apply: ch.apply}
		targets := targetsOf(args)
		if len(args) == 0 { // the flags name the credential
			targets = []*target{{licence: *which, digests: file.digests}}
			j.read = func(*target) error { return nil }
		}

		err := j.run(targets, s.newProgress(c))
		if ch.hasAdverseIdentifier && j.done+j.proposed > 0 {
			s.warnOfUnlinkedFiles(c.Context())
		}

		if s.unreplicated != nil && cli.ErrorMessage(err) == "" {
			return s.unreplicated
		}

		return err
	})
}

// warnOfUnlinkedFiles prints statement.IdentifierWarnings. The change has already been sent, so an
// unreadable trust list does not fail the command, and the warning is then printed to be safe.
func (s *sender) warnOfUnlinkedFiles(ctx context.Context) {
	warnings := []string{statement.WarnOnlyLinkedFiles}
	if trustList, err := s.trustList(ctx); err == nil {
		warnings = statement.IdentifierWarnings(trustList.Anchors, s.authority.Authority)
	}

	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}
}

// A change gives one status to credentials.
type change struct {
	*sender
	c     *cobra.Command
	event statuslog.Event // without a subject
	flags *fileFlags
	files func() (*signedranges.Reader, error) // asks the node at the first bare file

	hasAdverseIdentifier bool // a planned statement is adverse and names an identifier
}

// read finds the names of the credential in the target's argument.
func (ch *change) read(t *target) error {
	var which credentialFlags
	if err := which.read(ch.c, []string{t.argument}); err != nil {
		return err
	}

	if !isBareFile(which.text) {
		err := ch.resolveOwn(ch.c.Context(), &which)
		t.licence = credentialFlags{handle: which.handle, identifier: which.identifier, start: which.start}
		return err
	}

	reader, err := ch.files()
	if err != nil {
		return err
	}

	// A file that was changed after sealing cannot be affirmed, but its signed ranges can be revoked.
	_, file, err := reader.ReadIssued(which.text)
	if err != nil && !errors.Is(err, signedranges.ErrChangedAfterSealing) {
		return err
	}

	t.digests = file.Ranges
	t.keepText(which.text)
	return nil
}

func (ch *change) apply(group []*target) error {
	ctx := ch.c.Context()
	if err := ch.loadRanges(ch.c, group); err != nil {
		return err
	}

	for _, t := range withoutErrors(group) {
		if err := blame(ch.plan(ctx, t), t); err != nil {
			return err
		}
	}

	err := ch.sendAll(ctx, group)
	ch.readResults(ctx, group) // also of the batches before an error
	return err
}

// plan sets the events of t.
func (ch *change) plan(ctx context.Context, t *target) (err error) {
	statements := []statement.Statement{{Event: ch.event, Identifier: t.licence.identifier, StartsAt: t.licence.start}}
	if t.digests != nil {
		if err := ch.flags.checkKnown(t.ranges, ch.notices); err != nil {
			return err
		}

		if statements, err = statement.ForFile(t.ranges, ch.event); err != nil {
			return err
		}
	}

	for _, stated := range statements {
		ch.hasAdverseIdentifier = ch.hasAdverseIdentifier || stated.IsAdverseByIdentifier()
		if err := statement.CheckCurrentVersion(stated, nodeStates{ctx, ch.sender}); err != nil {
			return err
		}
	}

	if t.digests == nil {
		if err := ch.prepare(ctx, &t.licence, &statements[0].Event); err != nil {
			return err
		}
	}

	t.stated = ch.event
	t.notes = statement.CopyWarnings(t.ranges, ch.event.Status)
	t.events, err = ch.expand(ctx, statements...)
	return err
}

// prepare sets the event's subject. It fails if the credential has a final status that the event
// would not change.
func (s *sender) prepare(ctx context.Context, which *credentialFlags, e *statuslog.Event) (err error) {
	if which.identifier == "" {
		handle, err := parseHandle(which.handle)
		if err != nil {
			return err
		}

		e.Subject = statuslog.HandleSubject(handle[:])
	}

	if which.identifier != "" {
		e.Subject, err = s.Subject(ctx, which.identifier)
	}

	if err != nil || e.Status.IsFinal() || e.Corrects != nil {
		return err
	}

	current, err := s.status(ctx, api.StatusRequest{Handle: which.handle, Identifier: which.identifier})
	if err != nil {
		return err
	}

	for _, st := range current.Statuses {
		if st.Authority == s.authority.Authority && st.Status.IsFinal() {
			return statement.RefuseFinal(stateOf([]api.AuthorityStatus{st}))
		}
	}

	return nil
}

func parseStatus(name string) (statuslog.Status, error) {
	status, err := statuslog.ParseStatus(name)
	return status, cli.AsUsageError(err, trust.Malformed)
}

func parseRef(s string) (*statuslog.EventRef, error) {
	position, index, _ := strings.Cut(s, "/")
	var ref statuslog.EventRef
	var err error
	if ref.Position, err = strconv.ParseUint(position, 10, 53); err == nil && index != "" {
		var i uint64
		i, err = strconv.ParseUint(index, 10, 12)
		ref.Index = uint32(i)
	}

	if err != nil {
		return nil, errors.New("want POSITION or POSITION/INDEX from the receipt")
	}

	return &ref, nil
}
