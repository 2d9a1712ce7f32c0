package authority

import (
	"errors"

	"github.com/hutong-project/hutong/node/tools/connector/parse"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
)

// FailureMessage is logged with an error that keeps statuses from reaching the log.
const FailureMessage = "cannot keep the status log up to date"

// MaxLostRaces is how often in a row an authority may lose a race with another of its writers before it fails.
const MaxLostRaces = 100

// attempts holds the results of the attempts to bring the log up to date.
type attempts struct {
	err           error // why the last one has failed, or nil
	hasSent       bool  // one has succeeded since the start
	hasDroppedOut bool  // the last one has failed in a way that a retry is unlikely to fix
	lostRaces     int   // the number of those at the end that have met remote.ErrLogChanged
}

// finishAttempt records the result of an attempt.
//
// After a lost race, or a failure of the node or the source, the next poll tries again, so that a short outage
// delays no revocation for long. After any other failure, the authority drops out until the next comparison.
func (a *Authority) finishAttempt(err error) {
	hasLostRace := errors.Is(err, remote.ErrLogChanged)
	retriesAtNextPoll := hasLostRace || remote.IsTransient(err)
	a.agenda.awaitsRows = false
	a.agenda.isDue = retriesAtNextPoll
	a.attempts.hasDroppedOut = err != nil && !retriesAtNextPoll

	if hasLostRace {
		a.attempts.lostRaces++
		if a.attempts.lostRaces >= MaxLostRaces { // only so many count as a failure
			a.attempts.err = err
		}

		return
	}

	if errors.Is(err, remote.ErrApprovalRequired) {
		a.session.PreferNextToken() // the present one may be an officer's, whose changes need approval
	}

	a.logChangeOfFailure(err)
	a.attempts.err = err
	a.attempts.hasSent = a.attempts.hasSent || err == nil
	a.attempts.lostRaces = 0
}

// logChangeOfFailure logs that the authority has started or stopped failing, unless that concerns all authorities.
// err is the result of the attempt that has just ended; a.attempts.err must still be that of the previous one.
func (a *Authority) logChangeOfFailure(err error) {
	prevErr := a.attempts.err

	// An outage or a lost race is not the authority's own failure.
	hadFailed := prevErr != nil && !remote.IsTransient(prevErr) && !errors.Is(prevErr, remote.ErrLogChanged)
	switch {
	case a.attempts.hasDroppedOut && (!hadFailed || !isSameFailure(prevErr, err)):
		a.logFailure(err)
	case hadFailed && err == nil:
		a.shared.FailureLog.Info("the authority no longer fails", "authority", a.code)
	}
}

func (a *Authority) logFailure(err error) {
	a.shared.FailureLog.Error(FailureMessage, "authority", a.code, "error", err)
}

// isSameFailure reports whether two errors have the same cause. The numbers of rows with unmapped words keep changing.
func isSameFailure(a, b error) bool {
	return a.Error() == b.Error() || (errors.Is(a, parse.ErrUnmappedStatus) && errors.Is(b, parse.ErrUnmappedStatus))
}
