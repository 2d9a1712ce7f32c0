"""What a reader accepts and stores: national lists (N5 to N11), updates (T3, T4, H2 to H9, L1) and evidence (E1, E3); and receipts."""
from dataclasses import dataclass, field

import documents
import statuslog
from documents import is_compromised, periods, signing_keys
from encoding import Refused, need, rising, sm3


@dataclass
class Stored:
    """What the reader has of one province."""
    head: object = None
    trust: object = None
    leaves: list = field(default_factory=list)
    removed: list = field(default_factory=list)     # void events whose leaves H9 has removed (L10)
    subject_keys: set = field(default_factory=set)  # every digest that an accepted trust list has named (L11)
    equivocated: bool = False

    def head_of(self, entry):
        return self.head if self.head and self.head.epoch == entry.epoch else None

    def truncate(self, state):
        """H9."""
        keep = state.size if state.size <= len(self.leaves) and statuslog.root(self.leaves[:state.size]) == state.root else 0
        if self.trust:
            self.removed += statuslog.void_if_removed(self.leaves, keep, self.trust)
        del self.leaves[keep:]

    def drop_after(self, compromised):
        """H9. The pinned head stays, and so does one that can be its predecessor."""
        head = self.head
        if head and head.epoch == compromised.head.epoch and head.digest != compromised.head.digest:
            if head.sequence >= compromised.head.sequence or head.log.size > compromised.log.size:
                self.truncate(compromised.log)
                self.head = None
                if self.trust.digest != compromised.trustList:
                    self.trust, self.subject_keys = None, set()


def _meets(doc, signers):
    """Whether a national list meets the threshold of another, or its own."""
    return doc.envelope.meets(signers.threshold, signers.keys)


def lists_contradict(doc, other):
    """N11."""
    return (doc.sequence == other.sequence and doc.digest != other.digest
            or doc.sequence == other.sequence + 1 and doc.previous != other.digest)


def heads_contradict(a, b):
    """E1."""
    a, b = sorted((a, b), key=lambda head: head.sequence)
    return a.epoch == b.epoch and (
        a.sequence == b.sequence and a.digest != b.digest
        or b.trustList.version < a.trustList.version or b.log.size < a.log.size
        or a.trustList.version == b.trustList.version and a.trustList.digest != b.trustList.digest
        or a.log.size == b.log.size and a.log.root != b.log.root)


def _check_succession(old, new):
    """N8 and N9 for one entry."""
    def follows(condition, detail):
        need(condition, f"N9: {detail}", "wrong-succession")

    follows(new, "a province is missing")
    need(new.epoch >= old.epoch, "N8: epoch", "rollback")
    follows(periods(new)[:len(periods(old))] == periods(old) and old.lastHead in (None, new.lastHead), "periods or lastHead")
    follows(new.epoch > old.epoch or new.logState == old.logState, "logState")
    if new.compromised != old.compromised:
        follows(new.epoch == old.epoch and is_compromised(new), "compromised")
        follows(not is_compromised(old) or new.compromised.head.sequence < old.compromised.head.sequence, "compromised")
    if is_compromised(old) and new.epoch > old.epoch:
        former = {proved.key for proved in old.listKeys + old.headKeys}
        follows(new.logState == old.compromised.log and former.isdisjoint(signing_keys(new)), "the epoch after a compromised one")


def _check_pinned_head(head, entry):
    """H4."""
    if is_compromised(entry):
        pinned = entry.compromised
        need((head.sequence, head.digest, head.trustList.digest, head.log)
             == (pinned.head.sequence, pinned.head.digest, pinned.trustList, pinned.log), "H4", "wrong-succession")
    elif entry.lastHead:
        need(head.sequence <= entry.lastHead.sequence, "H4", "wrong-succession")
        need(head.sequence < entry.lastHead.sequence or head.digest == entry.lastHead.digest, "H4", "digest-mismatch")


def _check_progress(head, accepted, entry):
    """H5, H6."""
    if accepted:
        need(head.sequence > accepted.sequence and head.issued >= accepted.issued
             and head.nationalList.sequence >= accepted.nationalList.sequence, "H5", "rollback")
    sequence, since = (accepted.sequence, accepted.issued) if accepted else (0, periods(entry)[0][1])
    need(head.sequence - sequence <= 10 * (head.issued - since + 1), "H6", "fast-forward")
    if not accepted and entry.logState:
        need(head.log.size >= entry.logState.size, "H6", "rollback")
        need(head.log.size > entry.logState.size or head.log == entry.logState, "H6", "root-mismatch")


def _extended_log(stored, new, head, accepted):
    """L1, H8."""
    new = [statuslog.Leaf(data) for data in new]
    run = stored[-1:] + new
    need(rising(leaf.position for leaf in run), "L1: positions")
    need(all(a.recorded <= b.recorded for a, b in zip(run, run[1:])), "L1: recorded falls", "rollback")
    need(not accepted or all(leaf.recorded >= accepted.issued for leaf in new), "L1: recorded before the accepted head", "rollback")
    need(all(leaf.recorded <= head.issued for leaf in new), "L1: recorded after the head", "from-future")
    leaves = stored + new
    need(len(leaves) == head.log.size and statuslog.root(leaves) == head.log.root, "H8", "root-mismatch")
    return leaves


class Reader:
    """Each accept_ method returns if the input is accepted, and raises Refused otherwise."""

    def __init__(self, pin, subject_keys=()):
        self.pin, self.subject_keys = pin, {sm3(key): key for key in subject_keys}
        self.national = None  # the list in force
        self.lists, self.rivals, self.provinces = {}, [], {}
        self.last_accepted = 0  # the latest time at which it has accepted data (V15)

    @property
    def ready(self):
        """H2, F4."""
        return self.national is not None and self.national.policy.formatVersion == 1

    @property
    def contested(self):
        """N11."""
        return any(_meets(rival, self.national) for rival in self.rivals)

    def _proves_fork(self, doc):
        """N11."""
        near = [self.lists[n] for n in (doc.sequence - 1, doc.sequence) if n in self.lists]
        return any(lists_contradict(doc, accepted) for accepted in near) and _meets(doc, doc) and _meets(doc, near[0])

    def accept_national_list(self, data, now):
        old = self.national
        need(not old or self.ready, "F4", "not-ready")
        new = documents.national_list(data)
        if not old:
            need(new.digest == self.pin, "N5", "not-pinned")
        elif new.sequence in self.lists and self.lists[new.sequence].digest == new.digest:
            return
        elif self._proves_fork(new):
            self.rivals.append(new)
            raise Refused("equivocation", "N11")
        else:
            need(new.sequence > old.sequence, "N6", "rollback")
            need(new.sequence == old.sequence + 1, "N6", "incomplete")
            need(_meets(new, old), "N7", "threshold-missed")
            need(new.issued >= old.issued and new.policy.formatVersion >= old.policy.formatVersion, "N8", "rollback")
            need(new.previous == old.digest, "N9: previous", "wrong-succession")
            for entry in old.provinces:
                _check_succession(entry, new.entries.get(entry.code))
        need(_meets(new, new), "N5, N7", "threshold-missed")
        need(new.issued <= now + new.policy.skew, "N10", "from-future")
        self.national = self.lists[new.sequence] = new
        self.last_accepted = max(self.last_accepted, now)
        for entry in new.provinces:  # H9
            stored = self.provinces.setdefault(entry.code, Stored())
            if old and entry.code in old.entries and entry.epoch > old.entries[entry.code].epoch:
                stored.truncate(entry.logState)
                stored.equivocated = False
            if is_compromised(entry):
                stored.drop_after(entry.compromised)

    def _signed_head(self, code, data):
        """H1, H2."""
        need(self.ready, "H2", "not-ready")
        need(code in self.national.entries, "H2", "unknown-province")
        head, keys = documents.head(data), [proved.key for proved in self.national.entries[code].headKeys]
        need(head.province == code, "H2", "foreign-province")
        need(any(map(head.envelope.signed_by, keys)), "H2", "bad-signature" if any(map(head.envelope.naming, keys)) else "unknown-key")
        return head

    def _trust_list(self, data, head, entry, old, now):
        """H7, T3, T4."""
        need(data is not None or old and old.digest == head.trustList.digest, "H7", "incomplete")
        new = old if data is None else documents.trust_list(data)
        need((new.digest, new.version) == (head.trustList.digest, head.trustList.version), "H7", "digest-mismatch")
        need(new.province == entry.code, "T3", "foreign-province")
        need(new.epoch == entry.epoch, "T3", "wrong-epoch")
        if data is not None:
            need(new.envelope.meets(entry.listThreshold, entry.listKeys), "T3", "threshold-missed")
            need(new.issued <= now + self.national.policy.skew, "T3", "from-future")
        if old and old.epoch == new.epoch:
            need(new.version >= old.version and new.issued >= old.issued, "T4", "rollback")
            need(new.version > old.version or new.digest == old.digest, "T4", "equivocation")
            need(new.version != old.version + 1 or new.previous == old.digest, "T4", "wrong-succession")
        return new

    def accept_update(self, code, head_data, trust_data, leaves, now):
        head = self._signed_head(code, head_data)
        entry, stored = self.national.entries[code], self.provinces[code]
        accepted = stored.head_of(entry)
        need(head.epoch == entry.epoch, "H3", "wrong-epoch")
        need(head.issued <= now + self.national.policy.skew, "H3", "from-future")
        _check_pinned_head(head, entry)
        if accepted and accepted.digest == head.digest:  # H5
            return
        if accepted and heads_contradict(accepted, head):
            stored.equivocated = True
        need(not stored.equivocated, "E1", "equivocation")
        _check_progress(head, accepted, entry)
        trust = self._trust_list(trust_data, head, entry, stored.trust, now)
        stored.leaves = _extended_log(stored.leaves, leaves, head, accepted)
        stored.head, stored.trust = head, trust
        stored.subject_keys.update(trust.subject_keys)
        self.last_accepted = max(self.last_accepted, now)

    def accept_evidence(self, data):
        """E3. Nothing is recorded unless every proof holds."""
        proofs = documents.evidence_file(data).proofs
        need(self.ready, "H2, F4", "not-ready")
        rivals = [rival for proof in proofs if not proof.province for rival in self._rivals_in(proof)]
        for stored in [self._equivocator_in(proof) for proof in proofs if proof.province]:
            stored.equivocated = True
        self.rivals += rivals

    def _equivocator_in(self, proof):
        a, b = self._signed_head(proof.province, proof.a), self._signed_head(proof.province, proof.b)
        if fork := proof.fork:
            need(a.epoch == b.epoch and fork.a.leaf != fork.b.leaf, "E3: no fork")
            for head, side in (a, fork.a), (b, fork.b):
                need(statuslog.root_by_path(side.leaf, fork.index, head.log.size, side.path) == head.log.root, "E3", "root-mismatch")
        else:
            need(heads_contradict(a, b), "E3: no contradiction")
        stored = self.provinces[proof.province]
        need(stored.head, "E3", "incomplete")
        need(a.epoch == self.national.entries[proof.province].epoch, "E3", "wrong-epoch")
        return stored

    def _rivals_in(self, proof):
        a, b = sorted(map(documents.national_list, (proof.a, proof.b)), key=lambda doc: doc.sequence)
        need(lists_contradict(b, a), "E3: no contradiction")
        before = self.lists.get(b.sequence - 1) or self.lists.get(b.sequence)
        need(before, "E3", "incomplete")
        need(all(_meets(doc, doc) and _meets(doc, before) for doc in (a, b)), "E3", "threshold-missed")
        return filter(self._proves_fork, (a, b))

    def judge_receipt(self, data):
        """R1 to R3."""
        try:
            envelope, code, made = documents.receipt(data)
        except Refused:
            return "not-read"
        entry = self.ready and self.national.entries.get(code)
        if not entry:
            return "indeterminate"
        until = {k.key: made for k in entry.headKeys} | {k.key: k.until for k in entry.retiredHeadKeys or ()}
        signers = list(filter(envelope.signed_by, until))
        if entry.status == "admitted" and any(made <= until[key] for key in signers):
            return "confirmed"
        return "refused" if not signers and any(map(envelope.naming, until)) else "indeterminate"
