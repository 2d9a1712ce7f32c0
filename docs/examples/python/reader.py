"""What a reader accepts and stores: national lists (N5 to N11), updates (T3, T4, H2 to H9, L1) and
evidence (E1, E3); and receipts.
"""

from dataclasses import dataclass, field

import documents
import statuslog
from cbor_der import parse_cbor
from documents import is_compromised, periods, signing_keys
from encoding import Refused, require, is_increasing, sm3


@dataclass
class ProvinceState:
    """The data that the reader stores for one province."""

    head: object = None
    trust: object = None
    leaves: list = field(default_factory=list)
    removed: list = field(default_factory=list)  # void events whose leaves H9 has removed (L10)
    subject_keys: set = field(default_factory=set)  # every digest that an accepted trust list has named (L11)
    equivocated: bool = False

    def head_of(self, entry):
        return self.head if self.head and self.head.epoch == entry.epoch else None

    def truncate(self, state, is_compromise=False):
        """Truncates the log to `state`, or clears it if it does not match that state (H9)."""
        keep = (
            state.size
            if state.size <= len(self.leaves) and statuslog.root(self.leaves[: state.size]) == state.root
            else 0
        )
        if self.trust:
            self.removed = statuslog.void_after_removal(self.leaves, keep, self.trust, self.removed, is_compromise)

        del self.leaves[keep:]
        self.equivocated = False

    def roll_back_to(self, compromised):
        """Discards the data that follows the last trusted head of a compromised province (H9)."""
        self.truncate(compromised.log, is_compromise=True)
        if self.trust and self.trust.digest != compromised.trustList:
            self.trust, self.subject_keys = None, set()  # L11

        if self.head and not (
            self.trust and self.head.digest == compromised.head.digest and self.head.log.size == len(self.leaves)
        ):
            self.head = None


def _meets_threshold(doc, signers):
    """Reports whether the national list `doc` is signed by enough keys of the list `signers`."""
    return doc.envelope.meets_threshold(signers.threshold, signers.keys)


def lists_contradict(doc, other):
    """Reports whether two national lists prove a fork (N11)."""
    return (
        doc.sequence == other.sequence
        and doc.digest != other.digest
        or doc.sequence == other.sequence + 1
        and doc.previous != other.digest
    )


def heads_contradict(a, b):
    """Reports whether two heads prove equivocation (E1)."""
    a, b = sorted((a, b), key=lambda head: head.sequence)
    return a.epoch == b.epoch and (
        a.sequence == b.sequence
        and a.digest != b.digest
        or b.trustList.version < a.trustList.version
        or b.log.size < a.log.size
        or a.trustList.version == b.trustList.version
        and a.trustList.digest != b.trustList.digest
        or a.log.size == b.log.size
        and a.log.root != b.log.root
    )


def _check_succession(old, new):
    """Checks that a province's new entry is a valid successor of its old entry (N8, N9)."""

    def require_succession(condition, detail):
        require(condition, f"N9: {detail}", "wrong-succession")

    require_succession(new, "a province is missing")
    require(new.epoch >= old.epoch, "N8: the epoch decreased", "rollback")
    require_succession(
        periods(new)[: len(periods(old))] == periods(old) and old.lastHead in (None, new.lastHead),
        "earlier periods or lastHead changed",
    )
    require_succession(new.epoch > old.epoch or new.logState == old.logState, "logState changed within an epoch")
    if new.compromised != old.compromised:
        require_succession(
            new.epoch == old.epoch and is_compromised(new), "compromised must refer to the current epoch"
        )
        require_succession(
            not is_compromised(old) or new.compromised.head.sequence < old.compromised.head.sequence,
            "compromised can only move to an earlier head",
        )

    if is_compromised(old) and new.epoch > old.epoch:
        former = {proved.key for proved in old.listKeys + old.headKeys}
        require_succession(
            new.logState == old.compromised.log and former.isdisjoint(signing_keys(new)),
            "the epoch after a compromise must use new keys and start from the pinned log",
        )


def _check_pinned_head(head, entry):
    """Checks a head against the one pinned for a compromised or withdrawn province (H4)."""
    if is_compromised(entry):
        pinned = entry.compromised
        require(
            (head.sequence, head.digest, head.trustList.digest, head.log)
            == (pinned.head.sequence, pinned.head.digest, pinned.trustList, pinned.log),
            "H4",
            "wrong-succession",
        )
    elif entry.lastHead:
        require(head.sequence <= entry.lastHead.sequence, "H4", "wrong-succession")
        require(
            head.sequence < entry.lastHead.sequence or head.digest == entry.lastHead.digest, "H4", "digest-mismatch"
        )


def _check_progress(head, accepted, entry):
    """Checks that a head neither rolls back nor advances too quickly (H5, H6)."""
    if accepted:
        require(
            head.sequence > accepted.sequence
            and head.issued >= accepted.issued
            and head.nationalList.sequence >= accepted.nationalList.sequence,
            "H5",
            "rollback",
        )

    sequence, since = (accepted.sequence, accepted.issued) if accepted else (0, periods(entry)[0][1])
    require(head.sequence - sequence <= 10 * (max(head.issued - since, 0) + 1), "H6", "fast-forward")
    if not accepted and entry.logState:
        require(head.log.size >= entry.logState.size, "H6", "rollback")
        require(head.log.size > entry.logState.size or head.log == entry.logState, "H6", "root-mismatch")


def _extended_log(stored, new, head, accepted):
    """Returns the log with the new leaves appended, after checking it against the head (L1, H8)."""
    new = [statuslog.Leaf(data) for data in new]
    tail = stored[-1:] + new
    require(is_increasing(leaf.position for leaf in tail), "L1: positions must increase")
    require(all(a.recorded <= b.recorded for a, b in zip(tail, tail[1:])), "L1: recorded must not decrease", "rollback")
    require(
        not accepted or all(leaf.recorded >= accepted.issued for leaf in new),
        "L1: recorded before the accepted head",
        "rollback",
    )
    require(all(leaf.recorded <= head.issued for leaf in new), "L1: recorded after the head", "from-future")
    leaves = stored + new
    require(len(leaves) == head.log.size and statuslog.root(leaves) == head.log.root, "H8", "root-mismatch")
    return leaves


class Reader:
    """Each accept_ method returns if the input is accepted, and raises Refused otherwise."""

    def __init__(self, pin, subject_keys=(), newest_version=documents.NEWEST_VERSION):
        self.newest_version = newest_version  # the newest format version that it implements (F4)
        self.pin, self.subject_keys = pin, {sm3(key): key for key in subject_keys}
        self.national = None  # the list in force
        self.lists, self.provinces = {}, {}
        self.rival_signers = []  # for each rival list, the keys that have signed it (N11)
        self.last_accepted_at = 0  # the latest time at which it has accepted data (V15)

    @property
    def ready(self):
        """Reports whether the reader has a national list with a supported format version (H2, F4)."""
        return self.national is not None and self.national.policy.formatVersion <= self.newest_version

    @property
    def contested(self):
        """Reports whether enough of the current national keys have signed a rival list (N11)."""
        return any(
            sum(k.key in signers for k in self.national.keys) >= self.national.threshold
            for signers in self.rival_signers
        )

    def accept_national_list(self, data, now):
        old = self.national
        require(not old or self.ready, "F4", "not-ready")
        new = documents.national_list(data, self.newest_version)
        adjacent = [self.lists[n] for n in (new.sequence - 1, new.sequence) if n in self.lists]
        if not old:
            require(new.digest == self.pin, "N5", "not-pinned")
        elif new.sequence in self.lists and self.lists[new.sequence].digest == new.digest:
            return
        elif any(lists_contradict(new, accepted) for accepted in adjacent):
            require(_meets_threshold(new, new) and _meets_threshold(new, adjacent[0]), "N11", "threshold-missed")
            self.rival_signers.append({k.key for k in old.keys if new.envelope.signed_by(k.key)})
            raise Refused("equivocation", "N11")
        else:
            require(new.sequence > old.sequence, "N6", "rollback")
            require(new.sequence == old.sequence + 1, "N6", "incomplete")
            require(_meets_threshold(new, old), "N7", "threshold-missed")
            require(new.issued >= old.issued and new.policy.formatVersion >= old.policy.formatVersion, "N8", "rollback")
            if new.policy.formatVersion > old.policy.formatVersion:
                documents.check_version(new, old.policy.formatVersion)  # F4

            for entry in old.provinces:
                _check_succession(entry, new.entries.get(entry.code))

        require(_meets_threshold(new, new), "N5, N7", "threshold-missed")
        require(new.issued <= now + new.policy.skew, "N10", "from-future")
        self.national = self.lists[new.sequence] = new
        self.last_accepted_at = max(self.last_accepted_at, now)
        for entry in new.provinces:  # H9
            stored = self.provinces.setdefault(entry.code, ProvinceState())
            former = old and old.entries.get(entry.code)
            if former and entry.epoch > former.epoch:
                stored.truncate(entry.logState)

            if former and is_compromised(entry) and entry.compromised != former.compromised:
                stored.roll_back_to(entry.compromised)

    def _signed_head(self, code, data):
        """Parses a head and verifies its signature (H1, H2)."""
        require(self.ready, "H2", "not-ready")
        require(code in self.national.entries, "H2", "unknown-province")
        head, keys = documents.head(data), [proved.key for proved in self.national.entries[code].headKeys]
        require(head.province == code, "H2", "foreign-province")
        require(
            any(map(head.envelope.signed_by, keys)),
            "H2",
            "bad-signature" if any(map(head.envelope.signatures_by, keys)) else "unknown-key",
        )
        return head

    def _trust_list(self, data, head, entry, old, now):
        """Validates and returns the trust list that the head refers to (H7, T3, T4)."""
        require(data is not None or old and old.digest == head.trustList.digest, "H7", "incomplete")
        new = old if data is None else documents.trust_list(data, self.national.policy.formatVersion)
        require((new.digest, new.version) == (head.trustList.digest, head.trustList.version), "H7", "digest-mismatch")
        require(new.province == entry.code, "T3", "foreign-province")
        require(new.epoch == entry.epoch, "T3", "wrong-epoch")
        if data is not None:
            require(new.envelope.meets_threshold(entry.listThreshold, entry.listKeys), "T3", "threshold-missed")
            require(new.issued <= now + self.national.policy.skew, "T3", "from-future")

        if old and old.epoch == new.epoch:
            require(new.issued >= old.issued, "T4", "rollback")
            require(new.version != old.version + 1 or new.previous == old.digest, "T4", "wrong-succession")

        return new

    def accept_update(self, code, head_data, trust_data, leaves, now):
        head = self._signed_head(code, head_data)
        entry, stored = self.national.entries[code], self.provinces[code]
        accepted = stored.head_of(entry)
        require(head.epoch == entry.epoch, "H3", "wrong-epoch")
        repeated = accepted and accepted.digest == head.digest
        if accepted and heads_contradict(accepted, head):
            stored.equivocated = True

        require(repeated or not stored.equivocated, "E1", "equivocation")
        require(head.issued <= now + self.national.policy.skew, "H3", "from-future")
        _check_pinned_head(head, entry)
        if repeated:  # H5
            return

        _check_progress(head, accepted, entry)
        trust = self._trust_list(trust_data, head, entry, stored.trust, now)
        stored.leaves = _extended_log(stored.leaves, leaves, head, accepted)
        stored.head, stored.trust = head, trust
        stored.subject_keys.update(trust.subject_keys)
        self.last_accepted_at = max(self.last_accepted_at, now)

    def accept_evidence(self, data):
        """Processes each proof independently, and then raises the first refusal, if any (E2)."""
        refusals = []
        for proof in documents.evidence_file(data).proofs:
            try:
                (self._accept_proof if proof.province else self._check_fork_of_lists)(proof)
            except Refused as refusal:
                refusals.append(refusal)

        if refusals:
            raise refusals[0]

    def _accept_proof(self, proof):
        """Verifies a proof that a province has equivocated, and records the equivocation (E3)."""
        a, b = self._signed_head(proof.province, proof.a), self._signed_head(proof.province, proof.b)
        if fork := proof.fork:
            require(a.epoch == b.epoch and fork.a.leaf != fork.b.leaf, "E3: no fork")
            for head, side in (a, fork.a), (b, fork.b):
                statuslog.LEAF(parse_cbor(side.leaf))
                root = statuslog.root_by_path(side.leaf, fork.index, head.log.size, side.path)
                require(root, "E3: invalid index or path length")
                require(root == head.log.root, "E3", "root-mismatch")
        else:
            require(heads_contradict(a, b), "E3: no contradiction")

        stored = self.provinces[proof.province]
        require(stored.head, "E3", "incomplete")
        require(a.epoch == self.national.entries[proof.province].epoch, "E3", "wrong-epoch")
        stored.equivocated = True

    def _check_fork_of_lists(self, proof):
        """Verifies a proof that the national list has forked (E3)."""
        require(self.ready, "F4", "not-ready")
        lists = [documents.national_list(data, self.newest_version) for data in (proof.a, proof.b)]
        a, b = sorted(lists, key=lambda doc: doc.sequence)
        require(lists_contradict(b, a), "E3: no contradiction")
        require(
            all(_meets_threshold(doc, doc) and _meets_threshold(doc, self.national) for doc in (a, b)),
            "E3",
            "threshold-missed",
        )

    def judge_receipt(self, data):
        """Verifies a receipt and returns the result (R1 to R3)."""
        try:
            envelope, code, signed_at = documents.receipt(data)
        except Refused:
            return "not-read"

        entry = self.ready and self.national.entries.get(code)
        if not entry:
            return "indeterminate"

        until = {k.key: signed_at for k in entry.headKeys} | {k.key: k.until for k in entry.retiredHeadKeys or ()}
        signers = list(filter(envelope.signed_by, until))
        if entry.status == "admitted" and any(signed_at <= until[key] for key in signers):
            return "confirmed"

        return "refused" if not signers and any(map(envelope.signatures_by, until)) else "indeterminate"
