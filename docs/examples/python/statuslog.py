"""The status batch (B1 to B5) and the status log (L1 to L12)."""

import hmac
import re
from collections import Counter, defaultdict, namedtuple
from types import SimpleNamespace

from cbor_der import parse_cbor
from encoding import (
    MAX_TIME,
    constrained,
    array,
    bstr,
    distinct,
    extensions,
    require,
    number,
    one_of,
    province,
    record,
    row,
    sm3,
    tstr,
    versioned,
)
from signatures import Sign1

STATUSES = {
    1: "valid",
    2: "suspended",
    3: "rescinded",
    4: "cancelled",
    5: "lapsed",
    6: "transferred",
    7: "revoked",
    8: "superseded",
    9: "not-active",
    10: "disputed",
    11: "settled",
    99: "other",
}
FINAL = {"rescinded", "cancelled", "lapsed", "revoked", "superseded"}
KINDS = dict(enumerate(("credential", "certificate", "seal", "crl", "dispute", "issuance", "file", "affirmation"), 1))
CRLS, DISPUTES = " crls", " disputes"
LONGEST_HISTORY, UNDATED = 64, 86400  # L12; 1970-01-02T00:00:00Z


def _enum(words):
    return lambda value: words[one_of(*words)(value)]


def _text(limit):
    return tstr(1, limit, r"\x00-\x1f\x7f-\x9f\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff")


SUBJECT = constrained(bstr(32, 32), any, "a subject that is not all zero")
TIME = constrained(number(-62135596800, MAX_TIME), bool, "a time that is not 0")
LINK = row(province, SUBJECT)
EVENT = record(
    {
        (1, "kind"): _enum(KINDS),
        (2, "subject"): SUBJECT,
        (3, "status"): _enum(STATUSES),
        (4, "effective"): TIME,
        (5, "expires?"): TIME,
        (6, "reason?"): _text(256),
        (7, "source?"): _text(64),
        (9, "successor?"): LINK,
        (10, "corrects?"): row(number(), number(0, 4095)),
        (11, "licence?"): SUBJECT,
    }
)
BATCH = versioned(
    {
        (2, "province"): province,
        (3, "authority"): _text(512),
        (4, "number"): number(1),
        (5, "made"): number(1, MAX_TIME),
        (6, "operator"): one_of(False, True),
        (7, "events"): array(EVENT, 1, 4096),
        (8, "extensions?"): extensions(bstr),
    },
    label=1,
)
LEAF = row(number(), number(1, MAX_TIME), bstr(1))


def _check_event(e, batch):
    """Validates an event in the context of its batch (B2, B3)."""
    require(not e.successor or e.status in ("transferred", "superseded"), "B2: this status cannot have a successor")
    require((batch.province, e.subject) != e.successor, "B2: a subject cannot be its own successor")
    require(not e.licence or e.kind == "affirmation", "B2: only an affirmation can have a licence")
    if e.kind in ("crl", "issuance", "affirmation"):
        require(e.status == "valid" and not (e.successor or e.corrects), "B2: invalid event of kind 4, 6 or 8")

    require(
        (e.kind != "crl" or e.expires) and not (e.kind == "file" and e.expires), "B2: expires is missing or not allowed"
    )
    require(
        e.kind != "crl" or re.fullmatch("[0-9]*", e.source or ""), "B2: the source status code of a CRL must be numeric"
    )
    require(
        batch.operator or batch.authority not in (CRLS, DISPUTES), "B3: only the operator can sign for this authority"
    )
    require(
        e.kind in ("certificate", "crl") if batch.authority == CRLS else e.kind != "crl",
        "B3: the kind is not allowed for this authority",
    )
    require(
        (batch.authority == DISPUTES) == (e.kind == "dispute") == (e.status in ("disputed", "settled")),
        "B3: the authority, kind and status of a dispute must be used together",
    )
    require(
        e.kind != "dispute" or not (e.expires or e.reason or e.source or e.corrects),
        "B3: a dispute cannot have optional keys",
    )


class Leaf:
    def __init__(self, data):
        """Parses a leaf (L1) and its batch (B1 to B4). Each event is annotated with its batch
        number and its position in the log.
        """
        self.hash = leaf_hash(data)
        self.position, self.recorded, signed = LEAF(parse_cbor(data))
        require(len(signed) <= 1 << 20, "B1", "too-large")
        self.signed = Sign1(signed, "application/vnd.hutong.status-batch+cbor", {(4, "kid"): bstr(32, 32)})
        self.batch = batch = BATCH(parse_cbor(self.signed.payload))
        for index, event in enumerate(batch.events):
            _check_event(event, batch)
            event.number, event.recorded, event.place = batch.number, self.recorded, (self.position, index)
            event.history = batch.authority, event.kind, event.subject

        require(distinct((e.kind, e.subject, e.effective) for e in batch.events), "B4", "contradiction")


def leaf_hash(data):
    return sm3(b"\0" + data)


def _split(size):
    return 1 << (size - 1).bit_length() - 1


def root(leaves):
    """Returns the Merkle root of the leaves (L2)."""
    if len(leaves) < 2:
        return leaves[0].hash if leaves else sm3(b"")

    k = _split(len(leaves))
    return sm3(b"\1" + root(leaves[:k]) + root(leaves[k:]))


def root_by_path(leaf, index, size, path):
    """The root that an inclusion path gives (RFC 6962, section 2.1.1), or None if it does not fit
    the index and size.
    """
    if index >= size or size == 1 or not path:
        return leaf_hash(leaf) if (index, size, path) == (0, 1, []) else None

    k = _split(size)
    if index < k:
        left, right = root_by_path(leaf, index, k, path[:-1]), path[-1]
    else:
        left, right = path[-1], root_by_path(leaf, index - k, size - k, path[:-1])

    return left and right and sm3(b"\1" + left + right)


def subject_of(label, data):
    return sm3(f"hutong/{label}/v1\0".encode() + data)


def handle_of(subject_key, identifier):
    """Derives the handle of an identifier (L11). On bytes, upper() affects only ASCII."""
    name = identifier.encode().upper()
    if name.count(b".") == 4:
        name = b"1.2.156.3005.2." + name

    return hmac.digest(subject_key, b"hutong/identifier/v1\0" + name, "sm3")[:16]


def can_be_void(event):
    """Reports whether the event is adverse or limits the period of validity (L10)."""
    if event.status == "valid":
        return event.kind in ("credential", "affirmation") and event.expires not in (None, MAX_TIME)

    return event.kind in ("credential", "certificate", "seal", "file")


def _sets_expiry(event):
    """Reports whether the event determines an expiry date (L9, L10)."""
    return event.status == "valid" and (event.kind == "affirmation" or bool(event.expires))


def _order(event):
    return event.recorded, event.place


def settles(event, void):
    """Reports whether `event` resolves the doubt caused by a void event (L10)."""
    fits = _sets_expiry(event) if void.status == "valid" else event.status == "valid"
    return fits and event.effective >= void.effective and _order(event) > _order(void)


# `event` is the deciding event, and `remaining` holds the events left after applying L5 and L6.
State = namedtuple("State", "status since event remaining", defaults=(None, ()))


def expiry_event_of(events):
    """Returns the expiry event among the remaining events, or None (L9)."""
    found = None
    for event in filter(_sets_expiry, events):
        never_extends = event.kind == "credential" and event.effective == UNDATED
        if found and (event.effective < found.effective or never_extends and event.expires > found.expires):
            continue

        found = event

    return found


def state_of(history, void, valid_at):
    """L5 to L10 and L12: the state at a time, or None."""
    counts = Counter(e.subject for e in history)
    # L12: the last event of each such subject
    too_long = {e.subject: e for e in history if counts[e.subject] > LONGEST_HISTORY}
    events = [e for e in history if e.effective <= valid_at and too_long.get(e.subject, e) is e]  # L5
    corrected = {(e.subject, e.corrects) for e in events if e.corrects and e.corrects < e.place}  # L6
    events = [e for e in events if (e.subject, e.place) not in corrected or e.subject in too_long]
    if final := [e for e in events if e.status in FINAL]:  # L7
        first = min(final, key=lambda e: e.effective)
        compromised = first.kind in ("certificate", "seal") and any(e.status == "revoked" for e in final)
        return State("revoked" if compromised else first.status, first.effective, first, events)

    if too_long:
        return State("other", UNDATED, history[-1])

    deciding = None
    for event in events:  # L8
        if not deciding or event.effective >= deciding.effective or deciding.status == "valid" != event.status:
            deciding = event

    if not deciding or deciding.status == "valid":
        for event in void:  # L10
            is_settled = deciding and settles(deciding, event)
            if is_settled and event.status in FINAL and event.kind in ("credential", "file"):
                same_subject = [e for e in history if e.subject == event.subject and e.effective <= valid_at]
                is_settled = any(settles(e, event) for e in same_subject)

            if event.status != "valid" and event.effective <= valid_at and not is_settled:
                return State("in-doubt", event.effective, event, events)

        expiry_event = expiry_event_of(events)
        if expiry_event and expiry_event.expires and valid_at > expiry_event.expires != MAX_TIME:
            return State("expired", expiry_event.expires + 1, deciding, events)

        limits = [
            e
            for e in void
            if e.status == "valid"
            and e.effective <= valid_at
            and e.expires < valid_at  # L10
            and (deciding or e.kind == "credential")
            and not (expiry_event and settles(expiry_event, e))
        ]
        if limits:
            first = min(limits, key=lambda e: e.expires)
            return State("in-doubt", first.expires + 1, deciding or first, events)

    return deciding and State(deciding.status, deciding.effective, deciding, events)


class Log:
    """A province's leaves, evaluated under one trust list (L3, L4, L10). `removed` holds the void
    events that were removed from the log under H9.
    """

    def __init__(self, leaves, trust, removed):
        self.counted, self.void = defaultdict(list), defaultdict(list)
        authority_keys = {(a.authority, sm3(k.key)): k for a in trust.anchors for k in a.statusKeys}
        operator_keys = {sm3(k.key): k for k in trust.operatorStatusKeys}
        delegating = {CRLS, DISPUTES} | {a.authority for a in trust.anchors if a.statusSigner == "operator"}
        last_number = defaultdict(int)
        for leaf in leaves:
            batch, kid = leaf.batch, leaf.signed.header.kid
            key = (
                (batch.authority in delegating and operator_keys.get(kid))
                if batch.operator
                else authority_keys.get((batch.authority, kid))
            )
            in_span = key and key.start <= leaf.position and (key.until is None or leaf.position < key.until)
            in_order = in_span and batch.number > last_number[batch.authority]
            if batch.province != trust.province or in_span and not leaf.signed.signed_by(key.key):
                continue

            if in_order:
                last_number[batch.authority] = batch.number
                for event in batch.events:
                    if event.kind == "crl":  # only the latest event is kept for a CRL
                        self.counted[event.history].clear()

                    self.counted[event.history].append(event)
            else:
                for event in filter(can_be_void, batch.events):
                    self.void[event.history].append(event)

        for event in removed:
            republished = self.counted.get(event.history, ())
            if not any(
                (e.number, e.status, e.effective) == (event.number, event.status, event.effective)
                and (e.status != "valid" or e.expires == event.expires)
                for e in republished
            ):
                self.void[event.history].append(event)

    def events(self, authority, kind, subjects):
        """The history and the void events of some subjects, taken together in log order (L11)."""
        return [
            sorted((e for subject in set(subjects) for e in index.get((authority, kind, subject), ())), key=_order)
            for index in (self.counted, self.void)
        ]

    def history(self, authority, kind, subject):
        return self.counted.get((authority, kind, subject), [])

    def state(self, authority, kind, subjects, valid_at):
        return state_of(*self.events(authority, kind, subjects), valid_at)


def void_after_removal(leaves, keep, trust, removed, is_compromise):
    """Returns the removed events that are void once the log is truncated to `keep` leaves (L10).
    `removed` holds those of earlier truncations.
    """
    log, listed = Log(leaves, trust, ()), {sm3(k.key): k.key for k in trust.status_keys}
    signed = [
        leaf
        for leaf in leaves[keep:]
        if leaf.batch.province == trust.province and leaf.signed.signed_by(listed.get(leaf.signed.header.kid, b""))
    ]

    def lifts(event, void):
        return event.history == void.history and (
            event.corrects == void.place or void.status not in FINAL and settles(event, void)
        )

    removed = list(removed)
    for event in (event for leaf in signed for event in leaf.batch.events):
        if not is_compromise and event in log.history(*event.history):
            removed = [void for void in removed if not lifts(event, void)]

        if can_be_void(event):
            removed.append(SimpleNamespace(**vars(event) | {"source": None}))

    return removed
