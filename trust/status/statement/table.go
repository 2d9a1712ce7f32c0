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
//
// A superseded licence may have a revoked higher version, which only its identifier leads to. So a file
// may leave a superseded licence only if areVersionsChecked says that FollowsVersion is true of
// every such move.
func IsCopyOfTable(events []statuslog.Event, historyOf HistoryFunc, areVersionsChecked bool) (bool, error) {
	for i := range events {
		e := &events[i]
		if !hasConnectorForm(e) {
			return false, nil
		}

		mayRevive, err := mayReviveLicence(e, historyOf, areVersionsChecked)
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
func mayReviveLicence(e *statuslog.Event, historyOf HistoryFunc, areVersionsChecked bool) (bool, error) {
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
	case HasFinalStatus(history): // a backdated final status would replace this one
		return true, nil
	case e.Status == statuslog.StatusValid && HasFinalStatusInDoubt(history):
		return true, nil
	case e.Licence == nil:
		return false, nil
	}

	for _, formerLicence := range FormerLicences(history, *e.Licence) {
		licenceHistory, err := historyOf(statuslog.KindCredential, formerLicence)
		if err != nil {
			return false, err
		}

		if KeepsFiles(licenceHistory) || (HasFinalStatus(licenceHistory) && !areVersionsChecked) {
			return true, nil
		}
	}

	return false, nil
}

// FormerLicences returns the licences that a file with these affirmations leaves when it is linked to
// newLicence. The new link replaces the link that counts, and settles the void links after it.
func FormerLicences(affirmations []statuslog.Entry, newLicence trust.Subject) (licences []trust.Subject) {
	for _, entry := range slices.Backward(affirmations) {
		if entry.Licence == nil {
			continue
		}

		if *entry.Licence != newLicence {
			licences = append(licences, *entry.Licence)
		}

		if !entry.Void {
			break
		}
	}

	return licences
}

// A Relink moves a file from one licence to another.
type Relink struct {
	From, To   trust.Subject
	Identifier string // the 证照标识 that the writer claims for To
}

// FollowsVersion reports whether r moves the file to a higher version of the same licence that has no
// final status, without passing a version that keeps its files. keys must be all the province's subject
// keys. All errors come from historyOf.
func (r Relink) FollowsVersion(keys []*statuslog.SubjectKey, historyOf HistoryFunc) (bool, error) {
	for i, name := range append([]string{r.Identifier}, LowerVersions(r.Identifier)...) {
		isTarget := i == 0
		var subjects []trust.Subject
		for _, key := range keys {
			subject := key.Subject(name)
			subjects = append(subjects, subject)
			history, err := historyOf(statuslog.KindCredential, subject)
			if err != nil {
				return false, err
			}

			// The file takes on the status under r.To, so a suspension there is no obstacle.
			escapesStatus := subject != r.To && KeepsFiles(history)
			if escapesStatus || (isTarget && HasFinalStatus(history)) {
				return false, nil
			}
		}

		if isTarget && !slices.Contains(subjects, r.To) {
			return false, nil
		}

		if slices.Contains(subjects, r.From) {
			return !isTarget, nil
		}
	}

	return false, nil
}

// HasFinalStatus reports whether history, in log order, has a final status that is not corrected.
func HasFinalStatus(history []statuslog.Entry) bool {
	return statuslog.Fold(history, math.MaxInt64).IsFinal
}

// HasFinalStatusInDoubt reports whether history, the events about one subject in log order, has a void
// final status that no valid event has settled. Only a person may settle it, even if a later
// suspension hides the doubt.
func HasFinalStatusInDoubt(history []statuslog.Entry) bool {
	for i := range history {
		entry := &history[i]
		if entry.Void && entry.Status.IsFinal() && !statuslog.IsSettledUnderOwnSubject(entry, history, math.MaxInt64) {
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
// licence indeterminate while its change waits for a person.
func IsHoldMark(e *statuslog.Event) bool { return isConnectorMark(e, HoldMarkWord) }

// BadExpiryWord is like HoldMarkWord, for the mark of a valid row whose expiry date is unreadable.
const BadExpiryWord = "bad-time"

// IsBadExpiryMark reports whether e is the status "other" with BadExpiryWord.
func IsBadExpiryMark(e *statuslog.Event) bool { return isConnectorMark(e, BadExpiryWord) }

func isConnectorMark(e *statuslog.Event, mark string) bool {
	if e.Status != statuslog.StatusOther || !IsFromConnector(e.SourceStatusCode) {
		return false
	}

	_, word, _ := strings.Cut(e.SourceStatusCode, ":")
	return word == mark
}
