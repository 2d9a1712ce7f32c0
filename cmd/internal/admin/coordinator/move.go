package coordinator

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxPilotEpoch keeps an applicant from using up the epochs that the coordinator needs after a theft.
const maxPilotEpoch = 1 << 20

// AdmitMove is like Admit, for a running pilot. The entry starts an epoch from the pilot's log, and
// keeps the pilot's retired head keys, so that its receipts can still be confirmed. Nothing else is
// copied from the pilot's national list; see province.MoveRequest.Gaps.
//
// If the province is already listed, the caller must first check that no member has one of its
// heads. Otherwise an old request could truncate the log that the members have.
func (c *Coordinator) AdmitMove(
	move *province.MoveRequest,
	terms AdmissionTerms,
	protector keyfile.Protector,
	now trust.Time,
) (*AdmissionResult, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if last := c.LastPublished(); last != nil && province.SharesKey(last.Keys, move.PilotList.Keys) {
		return nil, trust.Refuse(trust.Contradiction,
			"the pilot is already in this federation; send move.json to the coordinator of the other federation")
	}

	// Once the pilot is a member, it would block the raise, because it cannot report before it has moved.
	if version := move.PilotList.Policy.FormatVersion; version > c.Draft.Policy.FormatVersion {
		return nil, trust.Refuse(trust.NotReady,
			"the pilot has format version %d, but this federation still has version %d; raise it, which cannot be undone (docs/reference/federation.md), and publish that list before you admit the pilot",
			version, c.Draft.Policy.FormatVersion)
	}

	if move.Head.Epoch > maxPilotEpoch {
		return nil, trust.Refuse(trust.TooLarge, "the pilot's epoch is %d, must be at most %d",
			move.Head.Epoch, maxPilotEpoch)
	}

	entry := buildEntry(move.Request, nil, AdmissionTerms{MemberSince: cmp.Or(terms.MemberSince, now)})
	if draftEntry := c.draftEntry(entry.Code); draftEntry != nil {
		entry = *draftEntry
	}

	if entry.Compromised != nil || entry.Status == national.Withdrawn {
		return nil, AlreadyMovedError(entry.Code)
	}

	// A repeated admission must not bring back the retired keys that were dropped as stolen.
	if !continuesPilot(&entry, move) {
		entry.RetiredHeadKeys = slices.Clone(move.PilotEntry.RetiredHeadKeys)
	}

	entry.Epoch = c.epochAfterMove(move)
	entry.LogState = &move.Head.Log
	return c.admit(applicant{move.Request, move.Digest, &entry}, terms, protector, now)
}

// AlreadyMovedError returns the refusal of a request to move by a province that has a history in this
// federation.
func AlreadyMovedError(code trust.Province) error {
	return trust.Refuse(trust.Rollback,
		"%s has already published in this federation, and move.json would discard its later revocations; to change its keys or grants, admit its request.json",
		code)
}

// epochAfterMove returns an epoch above those of the pilot and of the published entry, unless that
// entry already results from the same request.
func (c *Coordinator) epochAfterMove(move *province.MoveRequest) uint64 {
	switch publishedEntry := c.publishedEntry(move.Request.Code); {
	case publishedEntry == nil:
		return move.Head.Epoch + 1
	case continuesPilot(publishedEntry, move):
		return publishedEntry.Epoch
	default:
		return max(publishedEntry.Epoch, move.Head.Epoch) + 1
	}
}

func continuesPilot(entry *national.Province, move *province.MoveRequest) bool {
	return entry.Epoch > move.Head.Epoch && entry.LogState != nil && *entry.LogState == move.Head.Log
}
