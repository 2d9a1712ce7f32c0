"""The JSON documents, and the rules that each must meet by itself: national list, trust list, head,
evidence file, receipts.
"""

import re

import member_forms
import sm2
from certificates import canonical_name, certificate
from encoding import (
    address,
    constrained,
    anchor_id,
    any_object,
    any_time,
    array,
    binary,
    credential_type,
    digest,
    distinct,
    extensions,
    matching,
    require,
    number,
    one_of,
    parse_json,
    pattern,
    peer,
    province,
    reason,
    record,
    is_increasing,
    sm3,
    string,
    text,
    time,
    unique,
    versioned,
)
from signatures import Envelope, key

EMPTY_ROOT = sm3(b"")
EXTENSIONS = {"extensions?": extensions(binary)}
LOG_STATE = record({"size": number(), "root": digest})
PEERS = unique(peer, 0, 64, by=lambda value: value.id)
REGIONS = {*range(10, 16), *range(21, 24), *range(31, 38), *range(41, 47), *range(50, 55), *range(61, 66), 71, 81, 82}
NEWEST_VERSION = 2
LIMITS = {  # by format version
    1: {"roots": 64, "authorities": 1024, "catalogue": 2048},
    2: {"roots": 256, "authorities": 4096, "catalogue": 4096},
}


def home_of(authority):
    """Returns the code of an authority's home province, or None (T7)."""
    region = authority[2:8] if len(authority) == 18 else authority
    return region[:2] + "0000" if re.fullmatch("[0-9]{6}", region) and int(region[:2]) in REGIONS else None


def _periods(*statuses):
    period = {"status": one_of(*statuses), "since": time, "reason?": reason}
    return {**period, "history": array(record(period), 0, 1024)}


def periods(holder):
    """The periods of an entry or an anchor, oldest first."""
    return [(p.status, p.since, p.reason) for p in (*holder.history, holder)]


def status_at(holder, valid_at):
    return next((status for status, since, _ in reversed(periods(holder)) if since <= valid_at), None)


def _parse_signed(data, name, limit, validator):
    envelope = Envelope(data, f"application/vnd.hutong.{name}+json", limit)
    document = validator(parse_json(envelope.payload))
    document.envelope, document.digest = envelope, envelope.digest
    return document


def _require_consistent(condition, detail):
    require(condition, detail, "contradiction")


def _check_log_state(state):
    """Checks that the log has the empty root if and only if it has no leaves (N2, H1)."""
    _require_consistent(
        (state.root == EMPTY_ROOT) == (state.size == 0),
        "the log root must be the empty root if and only if the size is 0",
    )


def _ascending(element, member, high):
    return constrained(
        array(element, 0, high),
        lambda values: is_increasing(getattr(value, member) for value in values),
        "ascending order",
    )


PROVED_KEYS = array(record({"key": key, "proof": binary()}), 1, 32)
CLOCKS = record({"headInterval": number(1, 3600), "maxHeadAge": number(0, 604800), "grace": number(0, 31622400)})
HEAD_NAME = record({"epoch": number(1), "sequence": number(1), "digest": digest})
AUTHORITIES = constrained(
    matching(r"[0-9A-Z]+|[0-9A-Z]{8,}\*"), lambda p: home_of(p[:-1].ljust(18, "0") if "*" in p else p), "a home"
)
ENTRY = record(
    {
        "code": province,
        "nameZh": text,
        "nameEn": text,
        **_periods("admitted", "suspended", "withdrawn"),
        "lastHead?": HEAD_NAME,
        "compromised?": record({"head": HEAD_NAME, "trustList": digest, "log": LOG_STATE}),
        "listKeys": PROVED_KEYS,
        "listThreshold": number(),
        "headKeys": PROVED_KEYS,
        "retiredHeadKeys?": array(record({"key": key, "until": time}), 1, 256),
        "epoch": number(1),
        "logState?": LOG_STATE,
        "peers": PEERS,
        "algorithms": unique(one_of("SM2", "RS256"), 1),
        "types": unique(pattern, 0, 1024),
        "authorities?": unique(AUTHORITIES, 1),
        "singleSigners?": one_of(True),
        "clocks?": CLOCKS,
        "caKey?": key,
        "caCertificate?": binary(1, 4096),
        "api?": record(
            {"urls": array(address("https?", path=False, limit=256), 1, 64), "cas?": array(binary(1, 4096), 1, 16)}
        ),
        "codeStarts?": member_forms.CODE_STARTS,
    }
)
REVOCATION_REASONS = {  # N4, with their meanings in V13
    "unspecified": "revoked",
    "keyCompromise": "revoked",
    "cACompromise": "revoked",
    "aACompromise": "revoked",
    "certificateHold": "suspended",
    "superseded": "superseded",
    "affiliationChanged": "cancelled",
    "cessationOfOperation": "cancelled",
    "privilegeWithdrawn": "cancelled",
}
SERIES = record(
    {
        "issuer": lambda value: canonical_name(binary(1, 1024)(value)),
        "series": digest,
        "thisUpdate": time,
        "entries": array(
            record(
                {
                    "serial": matching("(?!00[0-7]|ff[89a-f])(?:[0-9a-f]{2}){1,64}"),
                    "since": time,
                    "reason": one_of(*REVOCATION_REASONS),
                }
            )
        ),
    }
)
NATIONAL_LIST = versioned(
    {
        "sequence": number(1),
        "issued": time,
        "nextUpdate": time,
        "previous?": digest,
        "operator": text,
        "keys": PROVED_KEYS,
        "threshold": number(),
        "roots": unique(lambda value: certificate(binary()(value))),
        "provinces": _ascending(ENTRY, "code", 256),
        "policy": record({"clocks": CLOCKS, "skew": number(1, 3600), "formatVersion": number(1, 1000)}),
        "revokedCertificates?": array(SERIES, 1, 128),
        "outsideCodes?": member_forms.OUTSIDE_CODES,
        "catalogue?": member_forms.CATALOGUE,
        **EXTENSIONS,
    }
)


def is_compromised(entry):
    return entry.compromised is not None and entry.compromised.head.epoch == entry.epoch


def signing_keys(entry):
    return [k.key for k in (*entry.listKeys, *entry.headKeys, *(entry.retiredHeadKeys or ()))]


def _check_entry(entry, issued):
    """Checks that a province's entry is consistent (N2)."""
    withdrawn, compromised = entry.status == "withdrawn", entry.compromised
    _require_consistent(1 <= entry.listThreshold <= len(entry.listKeys), "N2: listThreshold is out of range")
    _require_consistent(
        is_increasing(since for _, since, _ in periods(entry)) and all(p.status != "withdrawn" for p in entry.history),
        "N2: periods are out of order or follow a withdrawal",
    )
    _require_consistent(
        bool(entry.lastHead) == withdrawn, "N2: lastHead must be set if and only if the province is withdrawn"
    )
    _require_consistent(
        not withdrawn or entry.since <= issued and entry.lastHead.epoch == entry.epoch,
        "N2: the withdrawal has an invalid time or epoch",
    )
    _require_consistent(not (entry.caKey and entry.caCertificate), "N2: caKey and caCertificate cannot both be set")
    _require_consistent(entry.logState or entry.epoch == 1, "N2: logState is missing")
    _require_consistent(
        not compromised or compromised.head.epoch <= entry.epoch, "N2: compromised refers to a future epoch"
    )
    _require_consistent(
        not (is_compromised(entry) and entry.status == "admitted"), "N2: admitted in a compromised epoch"
    )
    for state in filter(None, (entry.logState, compromised and compromised.log)):
        _check_log_state(state)


def _check_proofs(proved_keys, role, code):
    """Verifies the proof of possession of each key (N3)."""
    message = f"hutong/key-proof/v1\0{role}\0{code}".encode()
    require(all(sm2.verify_der(proved.key, message, proved.proof) for proved in proved_keys), "N3", "bad-signature")


def check_version(doc, version):
    """Checks that a national list has only the members and limits of a format version (N1, F4)."""
    limits = LIMITS[version]
    require(len(doc.roots) <= limits["roots"], "N1: too many roots")
    require(len(doc.catalogue or ()) <= limits["catalogue"], "N1: too many entries in the catalogue")
    for entry in doc.provinces:
        require(len(entry.authorities or ()) <= limits["authorities"], "N1: too many authorities")
        require(version >= 2 or not entry.singleSigners, "N1: singleSigners requires version 2")


def national_list(data, newest_version):
    """Parses and validates a national list (N1 to N4). A list of a version above `newest_version`,
    the newest that the reader implements, is checked as one of that version (F4).
    """
    doc = _parse_signed(data, "national-list", 2 << 20, NATIONAL_LIST)
    check_version(doc, min(doc.policy.formatVersion, newest_version))
    entries, all_series = doc.provinces, doc.revokedCertificates or ()
    require(distinct(s.series for s in all_series) and sum(len(s.entries) for s in all_series) <= 4096, "N4")
    for series in all_series:
        require(is_increasing(e.serial for e in series.entries), "N4")
        _require_consistent(all(e.since <= series.thisUpdate for e in series.entries), "N4")

    _require_consistent(
        doc.nextUpdate > doc.issued and (doc.previous is None) == (doc.sequence == 1),
        "N2: invalid nextUpdate or previous",
    )
    _require_consistent(
        1 <= doc.threshold <= len(doc.keys) and (doc.roots or not entries), "N2: invalid threshold or missing roots"
    )
    _require_consistent(
        all(c.maxHeadAge > c.headInterval for c in (doc.policy.clocks, *(e.clocks for e in entries)) if c),
        "N2: maxHeadAge must exceed headInterval",
    )
    _require_consistent(
        distinct([k.key for k in doc.keys] + [k for e in entries for k in signing_keys(e)]), "N2: duplicate key"
    )
    _require_consistent(distinct(p.id for e in entries for p in e.peers), "N2: duplicate peer")
    _check_proofs(doc.keys, "national", "")
    for entry in entries:
        _check_entry(entry, doc.issued)
        _check_proofs(entry.listKeys, "list", entry.code)
        _check_proofs(entry.headKeys, "head", entry.code)

    doc.entries = {entry.code: entry for entry in entries}
    return doc


STATUS_KEYS = array(record({"key": key, ("from", "start"): number(), "until?": number()}), 0, 64)
ANCHOR = record(
    {
        "id": anchor_id,
        "name": text,
        "authority": text,
        "roles": constrained(
            unique(one_of("issuer", "sealMaker", "timeStamp", "copyMaker", "ca"), 1, 3),
            lambda roles: len(roles) == 1 or not {"copyMaker", "ca"} & set(roles),
            "roles that go together",
        ),
        "certificate": binary(),
        "single?": one_of(True),
        "subjects": unique(matching("[A-Za-z0-9-]{1,64}"), 0, 65536),
        "credentialTypes": unique(credential_type, 0, 4096),
        "formats": unique(matching("[A-Za-z0-9.+-]{1,16}"), 0, 16),
        **_periods("granted", "suspended", "withdrawn"),
        "compromisedSince?": time,
        "lastTrustedIndex?": number(),
        "statusKeys": STATUS_KEYS,
        "statusSigner": one_of("self", "operator"),
        "statusCoverage": record(
            {"kind": one_of("log", "none"), "since?": time, "interval?": number(3, 2678400), "positiveSince?": time}
        ),
        "crls?": member_forms.CRL_ADDRESSES,
    }
)
TRUST_LIST = versioned(
    {
        "province": province,
        "epoch": number(1),
        "version": number(1),
        "issued": time,
        "nextUpdate": time,
        "previous?": digest,
        "anchors": _ascending(ANCHOR, "id", 100000),
        "operatorStatusKeys": STATUS_KEYS,
        "subjectKeyDigest?": digest,
        "earlierSubjectKeys?": array(digest, 1, 16),
        "supplyPoints": unique(address(), 0, 64),
        "peers": PEERS,
        "encryptionKey?": key,
        "approvalAbove?": number(1, 2**32 - 1),
        "openedTypes?": unique(credential_type, 1, 4096),
        "completeTypes?": unique(credential_type, 1, 4096),
        "counter?": member_forms.COUNTER,
        "codes?": member_forms.CODES,
        **EXTENSIONS,
    }
)


def _check_anchor(anchor):
    """Checks that an anchor is consistent (T2)."""
    coverage = anchor.statusCoverage
    _require_consistent(
        coverage.since if coverage.kind == "log" else not (coverage.since or coverage.interval or coverage.positiveSince),
        "T2: invalid statusCoverage",
    )
    _require_consistent(is_increasing(since for _, since, _ in periods(anchor)), "T2: periods are out of order")
    _require_consistent(
        (anchor.compromisedSince is None) == (anchor.lastTrustedIndex is None),
        "T2: compromisedSince and lastTrustedIndex must be set together",
    )
    if anchor.roles[0] in ("copyMaker", "ca"):
        _require_consistent(
            not anchor.statusKeys and anchor.statusSigner == "self" and coverage.kind == "none",
            "T2: this role cannot publish statuses",
        )

    if anchor.roles[0] == "ca":
        _require_consistent(
            not (anchor.subjects or anchor.credentialTypes or anchor.formats or anchor.compromisedSince),
            "T2: a member is not allowed with the role ca",
        )


def trust_list(data, version):
    """Parses and validates a trust list under the format version in force (T1, T2). The result also
    has `status_keys`, `subject_keys`, and by authority the heartbeat `intervals` and `covered_since`
    (F5), and `positive_since` (V12).
    """
    doc = _parse_signed(data, "trust-list", 192 << 20, TRUST_LIST)
    doc.status_keys = doc.operatorStatusKeys + [k for anchor in doc.anchors for k in anchor.statusKeys]
    doc.subject_keys = [d for d in (*(doc.earlierSubjectKeys or ()), doc.subjectKeyDigest) if d]
    doc.intervals, doc.covered_since, doc.positive_since = {}, {}, {}
    for anchor in doc.anchors:
        require(version >= 2 or not anchor.single, "T1: single requires version 2")
        _check_anchor(anchor)
        if interval := anchor.statusCoverage.interval:
            doc.intervals[anchor.authority] = min(interval, doc.intervals.get(anchor.authority, interval))
            since = anchor.statusCoverage.since
            doc.covered_since[anchor.authority] = min(since, doc.covered_since.get(anchor.authority, since))

        if since := anchor.statusCoverage.positiveSince:
            doc.positive_since[anchor.authority] = min(since, doc.positive_since.get(anchor.authority, since))

    _require_consistent(
        doc.nextUpdate > doc.issued and (doc.previous is None) == (doc.version == 1),
        "T2: invalid nextUpdate or previous",
    )
    _require_consistent(distinct([doc.encryptionKey, *(k.key for k in doc.status_keys)]), "T2: duplicate key")
    _require_consistent(
        doc.subjectKeyDigest or not doc.earlierSubjectKeys, "T2: earlierSubjectKeys requires subjectKeyDigest"
    )
    _require_consistent(
        all(k.until is None or k.start < k.until for k in doc.status_keys), "T2: a status key has an empty span"
    )
    require(distinct(doc.subject_keys), "T1: duplicate subject key")
    return doc


HEAD = versioned(
    {
        "province": province,
        "epoch": number(1),
        "sequence": number(1),
        "issued": time,
        "trustList": record({"version": number(1), "digest": digest}),
        "log": LOG_STATE,
        "nationalList": record({"sequence": number(1), "digest": digest}),
        "heartbeats?": binary(1),
        **EXTENSIONS,
    }
)


def _leb128(data):
    value = shift = 0
    for byte in data:
        require((byte or not shift) and shift < 64, "H1: invalid LEB128")
        value, shift = value | (byte & 127) << shift, shift + 7
        if byte < 128:
            yield value
            value = shift = 0

    require(not shift, "H1: truncated LEB128")


def head(data):
    """Parses and validates a head (H1). The result also has `runs`, which holds (count, on time,
    time or None) for each run of `heartbeats`.
    """
    doc = _parse_signed(data, "head", 48 << 10, HEAD)
    numbers = list(_leb128(doc.heartbeats or b""))
    require(len(numbers) % 2 == 0, "H1: truncated run")
    doc.runs = []
    for number, age in zip(numbers[::2], numbers[1::2]):
        count, on_time = divmod(number, 2)
        require(count >= 1 and (age == 0 or age <= doc.issued), "H1: invalid run")
        doc.runs.append((count, bool(on_time), doc.issued - age + 1 if age else None))

    require(sum(count for count, _, _ in doc.runs) <= 100_000, "H1: too many authorities")
    _check_log_state(doc.log)
    return doc


def _at_most(count, element):
    def check(value):
        require(type(value) is not list or len(value) <= count, "E2", "too-large")
        return array(element)(value)

    return check


SIDE = record({"leaf": binary(), "path": _at_most(53, digest)})
PROOF = constrained(
    record(
        {
            "kind": one_of("heads", "leaves", "nationalLists"),
            "province?": province,
            "a": binary(),
            "b": binary(),
            "fork?": record({"index": number(), "a": SIDE, "b": SIDE}),
        }
    ),
    lambda p: (p.province is None) == (p.kind == "nationalLists") and (p.fork is None) == (p.kind != "leaves"),
    "a proof",
)


def evidence_file(data):
    """Parses an evidence file (E2)."""
    require(len(data) <= 32 << 20, "E2", "too-large")
    return versioned({"proofs": _at_most(512, PROOF)})(parse_json(data))


def _lenient(table, make=record):
    """In a receipt, an optional member that is empty or zero counts as absent."""

    def absent(name, value):
        return f"{name}?" in table and type(value) not in (bool, float) and value in ("", [], {}, 0, "0" * 64)

    return lambda value: make(table)(
        {name: inner for name, inner in any_object(value).items() if not absent(name, inner)}
    )


RECEIPT = _lenient(
    {
        "province": province,
        "node": string,
        "evaluatedAt": any_time,
        "validAt": any_time,
        "result": one_of("valid", "invalid", "indeterminate", "not-read"),
        "reasons?": array(string),
        "credential?": digest,
        "type?": string,
        "issuedIn?": province,
        "issuer?": string,
        "home?": _lenient(
            {
                "query": string,
                "pattern": string,
                "compared?": array(string),
                "match?": string,
                "types?": lambda value: array(array(credential_type))(list(any_object(value).values())),
            }
        ),
        "evidence": _lenient(
            {
                "nationalList?": number(),
                "trustList?": record({"epoch": number(), "version": number()}),
                "head?": record({"sequence": number(), "ageSeconds": number()}),
                "log?": record({"size": number(), "position?": number()}),
                "authority?": _lenient({"intervalSeconds": number(), "asOf?": any_time, "ageSeconds?": number()}),
            }
        ),
        **EXTENSIONS,
    },
    versioned,
)
BATCH_RECEIPT = _lenient(
    {
        "province": province,
        "authority": string,
        "number": number(),
        "digest": digest,
        "position": number(),
        "recorded": any_time,
        "nationalList": number(),
        **EXTENSIONS,
    },
    versioned,
)


def receipt(data):
    """Parses either kind of receipt, and returns its envelope, province and time (R2)."""
    require(len(data) <= 8 << 10, "S3", "too-large")
    if any_object(parse_json(data)).get("payloadType") == "application/vnd.hutong.batch-receipt+json":
        doc = _parse_signed(data, "batch-receipt", 8 << 10, BATCH_RECEIPT)
        return doc.envelope, doc.province, doc.recorded

    doc = _parse_signed(data, "receipt", 4 << 10, RECEIPT)
    return doc.envelope, doc.province, doc.evaluatedAt
