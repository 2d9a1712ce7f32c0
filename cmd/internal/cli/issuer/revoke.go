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
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// newStatusChangeCommand returns the revoke, suspend or reinstate command. If statusUsage is not
// empty, the command gets a --status flag with that help text.
func newStatusChangeCommand(verb, short string, status statuslog.Status, statusUsage string) *cobra.Command {
	event := statuslog.Event{Kind: statuslog.KindCredential, Status: status}
	c := cli.Command(verb+" (FILE | CODE | IDENTIFIER)", nil, short)
	rangeFlags := addDigestFlags(c, status != statuslog.StatusValid)
	selector := addCredentialFlags(c, "digest")
	if status != statuslog.StatusValid {
		c.Use += "…"
		checkOneSelector := c.Args
		c.Args = func(c *cobra.Command, args []string) error { return checkOneSelector(c, args[:min(len(args), 1)]) }
	}

	c.SetFlagErrorFunc(explainLocalNumberFlag)
	c.Flags().StringVar(&event.Reason, "reason", "", cli.PublicReasonUsage)
	cli.TimeFlag(c, &event.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	waitReplicated := c.Flags().Bool("wait-replicated", false,
		"wait until another province has the change, so that it survives the loss of the whole cluster")
	if statusUsage != "" {
		cli.ParsedFlag(c, &event.Status, parseStatus, "status", status.String(), statusUsage)
	}

	cli.ParsedFlag(c, &event.Corrects, parseEventRef, "corrects", "",
		"POSITION or POSITION/INDEX of the event whose final status you want to reverse")

	return withSender(c, func(s *sender, args []string) error {
		if err := statement.CheckRemarks(&event); err != nil {
			return err
		}

		if slices.ContainsFunc(args, cli.IsFolder) {
			return errors.New("only `hutong issuer affirm` accepts a folder; specify each file whose status should change")
		}

		if len(args) > 1 && event.Status == statuslog.StatusValid { // revoke --status valid
			return statement.ErrReinstatesInBulk
		}

		if len(args) > 1 && event.Corrects != nil {
			return errors.New("--corrects applies to one credential at a time")
		}

		s.waitForReplication = *waitReplicated
		changer := &statusChanger{
			sender:        s,
			cmd:           c,
			eventTemplate: event,
			digestFlags:   rangeFlags,
			loadFileReader: sync.OnceValues(
				func() (*signedranges.Reader, error) { return s.newFileReader(c.Context()) },
			),
			confirmAllCopies: sync.OnceValue(func() error { return confirmOnTerminal(c, statement.WarnAllCopies) }),
		}
		changeJob := targetJob{
			cmd:        c,
			isBulk:     len(args) > 1,
			readTarget: changer.readTarget,
			applyGroup: changer.changeStatuses,
		}
		targets := targetsFromArgs(args)
		if len(args) == 0 { // the flags name the credential
			targets = []*target{{licence: *selector, rangeDigests: rangeFlags.digests}}
			changeJob.readTarget = func(*target) error { return nil }
		}

		err := changeJob.run(targets, s.newProgress(c))
		if changer.hasAdverseIdentifier && changeJob.doneCount+changeJob.proposedCount > 0 {
			s.warnOfUnlinkedFiles(c.Context())
		}

		if s.replicationErr != nil && cli.ErrorMessage(err) == "" {
			return s.replicationErr
		}

		return err
	})
}

// warnOfUnlinkedFiles prints statement.IdentifierWarnings. The change has already been sent, so the
// command does not fail if the anchors cannot be read. The warning is then printed to be safe.
func (s *sender) warnOfUnlinkedFiles(ctx context.Context) {
	warnings := []string{statement.WarnOnlyLinkedFiles}
	if anchors, err := s.anchors(ctx); err == nil {
		warnings = statement.IdentifierWarnings(anchors, s.authority.Authority)
	}

	for _, warning := range warnings {
		s.notices.Printf("WARNING: %s\n", phrase.Word(warning))
	}
}

// A statusChanger sets the same status on one or more credentials.
type statusChanger struct {
	*sender
	cmd            *cobra.Command
	eventTemplate  statuslog.Event // without a subject
	digestFlags    *digestFlags
	loadFileReader func() (*signedranges.Reader, error) // contacts the node when the first bare file is read

	confirmAllCopies     func() error // asks at most once
	hasAdverseIdentifier bool         // a planned statement is adverse and names an identifier
}

// readTarget determines the identifier, handle or digests of the credential in the target's
// argument.
func (ch *statusChanger) readTarget(t *target) error {
	var selector credentialSelector
	if err := selector.parseArgument(ch.cmd, []string{t.argument}); err != nil {
		return err
	}

	if !isBareFile(selector.text) {
		err := ch.resolveOwnCredential(ch.cmd.Context(), &selector)
		t.licence = credentialSelector{
			handle:     selector.handle,
			identifier: selector.identifier,
			validFrom:  selector.validFrom,
		}
		return err
	}

	reader, err := ch.loadFileReader()
	if err != nil {
		return err
	}

	// A file that was changed after sealing cannot be affirmed, but its signed ranges can be revoked.
	_, file, err := reader.ReadIssued(selector.text)
	if err != nil && !errors.Is(err, signedranges.ErrChangedAfterSealing) {
		return err
	}

	t.rangeDigests = file.Ranges
	t.cacheContent(selector.text)
	return nil
}

func (ch *statusChanger) changeStatuses(targets []*target) error {
	ctx := ch.cmd.Context()
	if err := ch.loadRanges(ch.cmd, targets); err != nil {
		return err
	}

	for _, t := range withoutFailedTargets(targets) {
		if err := recordRefusal(ch.planEvents(ctx, t), t); err != nil {
			return err
		}
	}

	err := ch.sendTargetEvents(ctx, targets)
	ch.fillResultStates(ctx, targets) // even after an error, for the batches that were sent
	return err
}

// planEvents sets the events of t.
func (ch *statusChanger) planEvents(ctx context.Context, t *target) (err error) {
	statements := []statement.Statement{
		{Event: ch.eventTemplate, Identifier: t.licence.identifier, StartsAt: t.licence.validFrom},
	}
	if t.rangeDigests != nil {
		if err := ch.digestFlags.checkDigestsKnown(t.rangeStates, ch.notices); err != nil {
			return err
		}

		if statements, err = statement.ForFile(t.rangeStates, ch.eventTemplate); err != nil {
			return err
		}

		if len(statements) == 0 {
			return ch.skipRepeatedStatus(t)
		}
	}

	for _, stmt := range statements {
		ch.hasAdverseIdentifier = ch.hasAdverseIdentifier || stmt.IsAdverseByIdentifier()
		if err := statement.CheckCurrentVersion(stmt, remoteLog{ctx, ch.sender}); err != nil {
			return err
		}
	}

	if t.rangeDigests == nil {
		if err := ch.resolveEventSubject(ctx, &t.licence, &statements[0].Event); err != nil {
			return err
		}

		isRepeated, err := ch.checkFinalStatus(ctx, &t.licence, statements[0].Subject)
		if err != nil {
			return err
		}

		if isRepeated {
			return ch.skipRepeatedStatus(t)
		}
	}

	if statement.EndsOtherCopies(t.rangeStates, ch.eventTemplate.Status) {
		if err := ch.confirmAllCopies(); err != nil {
			return err
		}
	}

	t.statedEvent = ch.eventTemplate
	t.statementWarnings = statement.OtherCopiesWarnings(t.rangeStates, ch.eventTemplate.Status)
	if t.rangeDigests == nil && ch.eventTemplate.Status == statuslog.StatusValid && ch.hasConnector() {
		// Only the connector knows whether the row exists.
		ch.notices.Printf("WARNING: the licence also needs a row in the connector's table, unless it is affirmed with --unlisted; without one, the next comparison makes it indeterminate\n")
	}

	t.events, err = ch.expandStatements(ctx, statements...)
	return err
}

// skipRepeatedStatus completes a target that already has the final status. Each repetition would need
// its own correction.
func (ch *statusChanger) skipRepeatedStatus(t *target) error {
	if ch.waitForReplication {
		return trust.Refuse(trust.Contradiction,
			"the credential already has this status, so nothing was sent and there is nothing to wait for; verify it at a node of another province")
	}

	t.statedEvent = ch.eventTemplate
	t.result = &pushResult{Unchanged: true, Digests: t.rangeDigests}
	return nil
}

// resolveEventSubject sets the event's subject.
func (s *sender) resolveEventSubject(
	ctx context.Context,
	selector *credentialSelector,
	event *statuslog.Event,
) (err error) {
	if selector.identifier != "" {
		if event.Subject, err = s.LookupSubject(ctx, selector.identifier); err != nil {
			return err
		}

		return s.resolveCorrection(ctx, selector.identifier, event)
	}

	handle, err := parseHandle(selector.handle)
	if err != nil {
		return err
	}

	event.Subject = statuslog.HandleSubject(handle[:])
	return nil
}

// resolveCorrection gives a correction the subject of the event that it corrects, which may be under
// any subject key. It leaves other events unchanged.
func (s *sender) resolveCorrection(ctx context.Context, licenceID string, event *statuslog.Event) error {
	if event.Corrects == nil {
		return nil
	}

	history, err := remoteLog{ctx, s}.fetchLicenceHistory(licenceID)
	event.Subject = restate.CorrectedSubject(*event, history)
	return err
}

// checkFinalStatus reports whether the licence already has the final status that the command states.
// It refuses the change if the licence has a different final status. Neither applies to a correction.
func (ch *statusChanger) checkFinalStatus(
	ctx context.Context,
	selector *credentialSelector,
	subject trust.Subject,
) (isRepeated bool, _ error) {
	event := ch.eventTemplate
	isFinal := event.Status.IsFinal()

	// If the command repeats a request that is still in the outbox, the outbox sends it only once.
	mayBeRetry := isFinal && ch.keyDir != "" && ch.authority.HasUnconfirmedChanges()
	if event.Corrects != nil || mayBeRetry {
		return false, nil
	}

	request := api.StatusRequest{Handle: selector.handle, Identifier: selector.identifier}
	if isFinal { // a node that lags behind a correction must not suppress a new revocation
		request.Consistency = "linearizable"
	}

	currentStatus, err := ch.lookupStatus(ctx, request)
	if err != nil && isFinal && ch.keyDir != "" {
		return false, nil // a revocation must reach the outbox even while the node is down
	}

	if err != nil {
		return false, err
	}

	state := currentStatus.DecidingStatus(ch.authority.Authority)
	if state == nil || !state.Status.IsFinal() {
		return false, nil
	}

	// A final status does not reach the files that are linked to the licence's other subjects.
	if isFinal && selector.identifier != "" {
		finalSubject, licenceState, err := remoteLog{ctx, ch.sender}.Lookup(selector.identifier)
		mustRestate := licenceState.NeedsRestating && (finalSubject != subject || state.Status == event.Status)
		if err != nil || !licenceState.IsFinal || mustRestate {
			return false, err
		}
	}

	if state.Status == event.Status {
		return true, nil
	}

	return false, statement.RefuseFinal(stateFromStatuses([]api.AuthorityStatus{*state}))
}

func parseStatus(name string) (statuslog.Status, error) {
	status, err := statuslog.ParseStatus(name)
	return status, cli.AsUsageError(err, trust.Malformed)
}

func parseEventRef(s string) (*statuslog.EventRef, error) {
	position, index, _ := strings.Cut(s, "/")
	var ref statuslog.EventRef
	var err error
	if ref.Position, err = strconv.ParseUint(position, 10, 53); err == nil && index != "" {
		var i uint64
		i, err = strconv.ParseUint(index, 10, 12)
		ref.Index = uint32(i)
	}

	if err != nil {
		return nil, errors.New("expected POSITION or POSITION/INDEX, as shown in the receipt")
	}

	return &ref, nil
}
