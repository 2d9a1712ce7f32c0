package statement

import (
	"math"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A HistoryFunc returns one authority's counting and void events about a subject, in log order.
type HistoryFunc func(statuslog.Kind, trust.Subject) ([]statuslog.Entry, error)

// IsCopyOfTable reports whether a connector could have derived all the events from a table. In a
// program's numbered batch, such events need no second officer.
//
// Whoever holds the program's token can imitate a connector, so the result is false for anything
// that could revive a licence with a final status, and for seals and certificates. It holds only until
// the authority's next batch. All errors come from historyOf.
func IsCopyOfTable(events []statuslog.Event, historyOf HistoryFunc) (bool, error) {
	for i := range events {
		e := &events[i]
		if !hasConnectorForm(e) {
			return false, nil
		}

		mayRevive, err := mayReviveLicence(e, historyOf)
		if err != nil {
			return false, err
		}

		if mayRevive {
			return false, nil
		}
	}

	return true, nil
}

func hasConnectorForm(e *statuslog.Event) bool {
	switch e.Kind {
	case statuslog.KindCredential, statuslog.KindFile:
		return IsFromConnector(e.SourceStatusCode) || IsPin(&statuslog.Entry{Event: *e})
	case statuslog.KindAffirmation: // a connector repeats an officer's expiry date without a code
		return IsFromConnector(e.SourceStatusCode) || e.SourceStatusCode == ""
	}

	return false
}

// mayReviveLicence reports whether e could undo a final status, by itself or as a first step.
func mayReviveLicence(e *statuslog.Event, historyOf HistoryFunc) (bool, error) {
	history, err := historyOf(e.Kind, e.Subject)
	if err != nil {
		return false, err
	}

	// A connector corrects a valid event only to end a licence whose history is full.
	isValidTarget := func(entry statuslog.Entry) bool {
		return entry.Ref == *e.Corrects && !entry.Void && entry.Status == statuslog.StatusValid
	}

	switch {
	case e.Corrects != nil && !slices.ContainsFunc(history, isValidTarget):
		return true, nil
	case statuslog.Fold(history, math.MaxInt64).IsFinal: // a backdated final status would replace this one
		return true, nil
	case e.Status == statuslog.StatusValid && HasFinalStatusInDoubt(history):
		return true, nil
	case e.Licence == nil:
		return false, nil
	}

	// The new link replaces the link that counts, and settles the void links after it.
	for _, entry := range slices.Backward(history) {
		if entry.Licence == nil {
			continue
		}

		if *entry.Licence != *e.Licence {
			licenceHistory, err := historyOf(statuslog.KindCredential, *entry.Licence)
			if err != nil {
				return false, err
			}

			if KeepsFiles(licenceHistory) {
				return true, nil
			}
		}

		if !entry.Void {
			break
		}
	}

	return false, nil
}

// HasFinalStatusInDoubt reports whether history, the events about one subject in log order, has a void
// final status that no valid event has settled. Only a person may settle it, even if a later
// suspension hides the doubt.
func HasFinalStatusInDoubt(history []statuslog.Entry) bool {
	for i := range history {
		entry := &history[i]
		settles := func(e statuslog.Entry) bool {
			return !e.Void && e.Status == statuslog.StatusValid && e.Settles(entry)
		}
		if entry.Void && entry.Status.IsFinal() && !slices.ContainsFunc(history, settles) {
			return true
		}
	}

	return false
}

// KeepsFiles reports whether a table must leave a licence's files linked to it, given the licence's
// events in log order. Unlike MustKeepLinks, it also finds a revocation that another status hides.
func KeepsFiles(history []statuslog.Entry) bool {
	// Concurrent requests can make a history too long to read, and the unread events may include a revocation.
	if statuslog.HistoryLength(history) > statuslog.MaxHistory {
		return true
	}

	endsLicence := func(e statuslog.Entry) bool { return !e.Void && e.Status.IsFinal() && MustKeepLinks(e.Status) }
	return MustKeepLinks(statuslog.Fold(history, math.MaxInt64).Status) ||
		slices.ContainsFunc(statuslog.UncorrectedEntries(history, math.MaxInt64), endsLicence) ||
		HasFinalStatusInDoubt(history)
}

// HoldMarkWord takes the place of the table's status value in the source status code of a hold mark.
const HoldMarkWord = "unconfirmed"

// IsHoldMark reports whether e is a hold mark: the status "other", with which a connector keeps a
// licence indeterminate while its change waits for a person. That includes the statuses that
// connectors of release 1.0 write while a change waits for a second officer.
func IsHoldMark(e *statuslog.Event) bool {
	if e.Status != statuslog.StatusOther || !IsFromConnector(e.SourceStatusCode) {
		return false
	}

	_, word, _ := strings.Cut(e.SourceStatusCode, ":")
	return word == HoldMarkWord || word == "unapproved" || word == "unapproved-terms"
}
