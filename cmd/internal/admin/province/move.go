package province

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A pilot moves into a different federation by being admitted there in a new epoch. The epoch starts
// from a prefix of the pilot's log, so the pilot keeps writing while the coordinator signs. Both
// steps take the pilot's state from its node, and can be repeated until the node itself has moved.

// Files of a move in the key directory.
const (
	MoveFile        = "move.json"
	FormerDir       = "former"
	moveHistoryFile = "moves.json"
)

// MaxMovedLeaves limits the log of a pilot that moves, in batches of any size. The log is not
// copied, but the counters stay closed while the node counts its batches under the new trust list,
// at about a million a second (see state.MaxLeavesPerCount).
const MaxMovedLeaves = 10_000_000

// PilotState is what the running node of a pilot reports.
type PilotState struct {
	NationalList *national.Document
	Head         *head.Document // the province's latest
	TrustList    trust.Digest   // of the list in force
	AppliedIndex uint64         // of the node's Raft log
}

// A moveHistory records every request, because the coordinator may admit an earlier one.
type moveHistory struct {
	Logs     []offeredLog `json:"logs"`
	Accepted acceptedMove `json:"accepted,omitzero"`
}

// An acceptedMove describes the latest national list that the key directory has moved to.
type acceptedMove struct {
	Epoch        uint64 `json:"epoch"`        // of the province in that list
	AppliedIndex uint64 `json:"appliedIndex"` // of the pilot's node at that time
}

type offeredLog struct {
	Pin   trust.Digest      `json:"pin"` // of the key directory at that time
	Epoch uint64            `json:"epoch"`
	Log   national.LogState `json:"log"`
}

func (p *Province) readMoveHistory() (history moveHistory, err error) {
	if path := p.path(moveHistoryFile); keydir.Exists(path) {
		err = keydir.ReadJSON(path, &history)
	}

	return history, err
}

// IsEpochBeforeMove reports whether the province had this epoch in a federation that the key
// directory has left. A node in such an epoch has yet to install the bundle of the move.
func (p *Province) IsEpochBeforeMove(epoch uint64) bool {
	history, _ := p.readMoveHistory() // the answer only improves advice, and the move reports the error
	return slices.ContainsFunc(history.Logs, func(l offeredLog) bool { return l.Pin != p.Pin && l.Epoch == epoch })
}

// UnfinishedMove reports whether the key directory has moved, and has not published a trust list since.
// A node that has the pilot's data has applied at least minAppliedIndex Raft entries, whereas a node
// in an empty directory has applied only a few.
func (p *Province) UnfinishedMove() (minAppliedIndex uint64, isUnfinished bool, err error) {
	history, err := p.readMoveHistory()
	if err != nil {
		return 0, false, err
	}

	isInEpochOfMove := history.Accepted != acceptedMove{} && history.Accepted.Epoch == p.NationalEntry().Epoch
	return history.Accepted.AppliedIndex, isInEpochOfMove && !p.TrustList.HasPublishedInEpoch(), nil
}

// isAcrossMove reports whether doc belongs to the federation that the key directory has left, or
// answers its request to move.
func (p *Province) isAcrossMove(doc *national.Document) bool {
	entry, _ := doc.Province(p.Code)
	history, _ := p.readMoveHistory() // as in IsEpochBeforeMove
	return p.IsEpochBeforeMove(entry.Epoch) || slices.ContainsFunc(history.Logs, func(l offeredLog) bool {
		return l.Pin == p.Pin && l.isContinuedBy(entry)
	})
}

func (l offeredLog) isContinuedBy(entry *national.Province) bool {
	return entry.Epoch > l.Epoch && entry.LogState != nil && *entry.LogState == l.Log
}

// evaluatePilot checks that the province can move, and evaluates its trust list in force.
func (p *Province) evaluatePilot(pilot PilotState) (*list.Evaluated, error) {
	entry, err := onlyMember(pilot.NationalList, p.Code)
	if err != nil {
		return nil, err
	}

	if nodeCount := len(p.NodeURLs()); nodeCount > 1 {
		return nil, trust.Refuse(trust.NotReady,
			"the province has %d nodes, but only one can move; remove the others with `hutong province node remove`",
			nodeCount)
	}

	trustList := p.TrustList.LastPublished()
	if trustList == nil || trustList.Digest != pilot.TrustList {
		return nil, errUnpublishedChanges
	}

	if err := pilot.Head.CheckSigned(entry); err != nil {
		return nil, err
	}

	return list.Evaluate(trustList, entry, pilot.NationalList.Roots), nil
}

var errUnpublishedChanges = trust.Refuse(trust.NotReady,
	"the key directory differs from what is in force; run `hutong province publish` or `hutong province discard` before you move")

// RequestMove signs and writes MoveFile. It needs all keys of the request, and changes neither the
// pilot's lists nor its bundle. Refusals: Contradiction (other members), NotReady (several nodes, or
// unpublished changes), TooLarge (MaxMovedLeaves).
func (p *Province) RequestMove(pilot PilotState, protector keyfile.Protector) (*MoveRequest, error) {
	if size := pilot.Head.Log.Size; size > MaxMovedLeaves {
		return nil, trust.Refuse(trust.TooLarge,
			"the status log has %d batches, but at most %d can move; let the other provinces join this federation instead",
			size, MaxMovedLeaves)
	}

	evaluation, err := p.evaluatePilot(pilot)
	if err != nil {
		return nil, err
	}

	canPublish := !p.IsEpochBeforeMove(pilot.Head.Epoch)
	if canPublish && !p.TrustList.MatchesDraft(p.TrustList.LastPublished()) {
		return nil, errUnpublishedChanges
	}

	raw, err := p.signMoveRequest(pilot, evaluation, protector)
	if err != nil {
		return nil, err
	}

	move, err := ReadMoveRequest(raw)
	if err != nil {
		return nil, err
	}

	history, err := p.readMoveHistory()
	if err != nil {
		return nil, err
	}

	history.Logs = slices.Compact(append(history.Logs, offeredLog{p.Pin, pilot.Head.Epoch, pilot.Head.Log}))
	if err := keydir.WriteJSON(p.path(moveHistoryFile), history); err != nil {
		return nil, err
	}

	return move, keydir.WriteFile(p.path(MoveFile), raw)
}

func (p *Province) signMoveRequest(
	pilot PilotState,
	evaluation *list.Evaluated,
	protector keyfile.Protector,
) ([]byte, error) {
	payload := movePayload{
		Version:      keydir.RequestVersion,
		Request:      p.Request,
		Head:         pilot.Head.Raw,
		NationalList: pilot.NationalList.Raw,
	}
	if err := p.fillEndpoints(&payload.Request, p.dir); err != nil {
		return nil, err
	}

	for _, a := range evaluation.Anchors {
		if a.Single {
			payload.UsesSingleSigners = true
			continue
		}

		if root := a.Path[len(a.Path)-1].Digest(); !slices.Contains(payload.UsedRoots, root) {
			payload.UsedRoots = append(payload.UsedRoots, root)
		}
	}

	keys, err := p.openRequestKeys(payload.Request, protector)
	if err != nil {
		return nil, err
	}

	return keydir.SignRequest(MoveRequestType, payload, keys...)
}

// CheckMove parses the new federation's national list, and checks that the pilot can move under it.
// No known key has signed that list, so confirmedDigest must come from its coordinator over a
// separate channel. CheckMove writes nothing, and each refusal names its remedy.
func (p *Province) CheckMove(
	raw []byte,
	confirmedDigest trust.Digest,
	pilot PilotState,
	now trust.Time,
) (*national.Document, error) {
	doc, err := p.readNationalList(raw)
	if err != nil {
		return nil, err
	}

	if doc.Digest != confirmedDigest {
		return nil, errUnconfirmedList
	}

	evaluation, err := p.evaluatePilot(pilot)
	if err != nil {
		return nil, err
	}

	if err := checkUsableNow(doc, now); err != nil {
		return nil, err
	}

	if err := p.checkMovedEntry(doc, pilot.Head); err != nil {
		return nil, err
	}

	if err := checkKeepsAnchors(evaluation, pilot.NationalList, doc); err != nil {
		return nil, err
	}

	return doc, CheckKeepsRestrictions(pilot.NationalList, doc)
}

// checkUsableNow refuses a list under which the moved node could give no verdicts.
func checkUsableNow(doc *national.Document, now trust.Time) error {
	if now > doc.NextUpdate {
		return trust.Refuse(trust.Rollback, "national list %d has expired; ask the coordinator for the newest list",
			doc.Sequence)
	}

	return doc.CheckNotFromFuture(now, doc.Policy.Skew)
}

// checkMovedEntry checks that the province's entry in doc results from one of its requests to move.
func (p *Province) checkMovedEntry(doc *national.Document, latestHead *head.Document) error {
	entry, _ := doc.Province(p.Code)
	if err := checkAdmitted(doc, entry); err != nil {
		return err
	}

	localPeerID := p.peers()[0].ID
	listsNode := slices.ContainsFunc(entry.Peers, func(peer national.Peer) bool { return peer.ID == localPeerID })
	if !listsNode || !p.Request.hasKeysOf(entry) {
		return trust.Refuse(trust.UnknownKey,
			"the national list does not have this province's current keys; run `hutong province move` again, and ask the coordinator to admit the new move.json")
	}

	history, err := p.readMoveHistory()
	if err != nil {
		return err
	}

	for _, offer := range history.Logs {
		if offer.isContinuedBy(entry) && offer.precedes(latestHead) {
			return nil
		}
	}

	return trust.Refuse(trust.DigestMismatch,
		"the national list does not continue this node's status log, perhaps because request.json was admitted instead of move.json; run `hutong province move` again, and ask the coordinator to admit the new move.json")
}

// precedes reports whether the log can have grown into that of h. Within an epoch, only a restore
// removes leaves. The installation detects that case too, because it compares the leaves' hashes.
func (l offeredLog) precedes(h *head.Document) bool {
	return l.Epoch == h.Epoch && (l.Log == h.Log || l.Log.Size < h.Log.Size)
}

// Move pins doc, a result of CheckMove. Call WriteBundles afterwards. The replaced files are kept in
// FormerDir, and so is the subdirectory coordinatorDir, if it exists. After an interruption, call
// Move again.
//
// Move also marks the draft's anchors as MarkForMove does, so that the next trust list keeps them.
func (p *Province) Move(
	doc *national.Document,
	pilot PilotState,
	coordinatorDir string,
	protector keyfile.Protector,
	now trust.Time,
) error {
	if _, err := p.openConfigKeys(protector); err != nil { // a wrong passphrase must change nothing
		return err
	}

	if err := p.recordAcceptedMove(doc, pilot); err != nil {
		return err
	}

	if err := p.replacePin(doc, coordinatorDir); err != nil {
		return err
	}

	draft := p.TrustList.Draft.clone()
	markedAnchors, markedIDs := MarkForMove(draft.Anchors, p.Code, pilot.NationalList, doc)
	if len(markedIDs) == 0 {
		return nil
	}

	draft.Anchors = markedAnchors
	return p.TrustList.saveDraft(draft, now)
}

// replacePin makes doc the key directory's first national list, unless it is already.
func (p *Province) replacePin(doc *national.Document, coordinatorDir string) error {
	if p.Pin == doc.Digest {
		return nil
	}

	if err := p.keepFormerFiles(); err != nil {
		return err
	}

	formerCoordinatorDir := p.path(filepath.Join(FormerDir, coordinatorDir))
	if keydir.Exists(p.path(coordinatorDir)) && !keydir.Exists(formerCoordinatorDir) {
		if err := os.Rename(p.path(coordinatorDir), formerCoordinatorDir); err != nil {
			return err
		}
	}

	for _, dir := range []string{p.path(FormerDir), p.dir} {
		if err := atomicfile.SyncDir(dir); err != nil {
			return err
		}
	}

	return p.storeNationalList(doc, true)
}

func (p *Province) recordAcceptedMove(doc *national.Document, pilot PilotState) error {
	history, err := p.readMoveHistory()
	if err != nil {
		return err
	}

	entry, _ := doc.Province(p.Code)
	history.Accepted = acceptedMove{entry.Epoch, pilot.AppliedIndex}
	return keydir.WriteJSON(p.path(moveHistoryFile), history)
}

// keepFormerFiles copies the files that a move replaces to FormerDir. province.json comes last, and
// shows a later attempt that the copy is complete.
func (p *Province) keepFormerFiles() error {
	if IsKeyDir(p.path(FormerDir)) {
		return nil
	}

	receivedDir := filepath.Dir(NationalListFile)
	if err := os.MkdirAll(p.path(filepath.Join(FormerDir, receivedDir)), 0o700); err != nil {
		return err
	}

	entries, err := os.ReadDir(p.path(receivedDir))
	if err != nil {
		return err
	}

	var names []string
	for _, e := range entries {
		names = append(names, filepath.Join(receivedDir, e.Name()))
	}

	if keydir.Exists(p.path(caCertFile)) {
		names = append(names, caCertFile)
	}

	for _, name := range append(names, stateFile) {
		content, err := keydir.ReadFile(p.path(name))
		if err != nil {
			return err
		}

		if err := keydir.WriteFile(p.path(filepath.Join(FormerDir, name)), content); err != nil {
			return err
		}
	}

	return nil
}
