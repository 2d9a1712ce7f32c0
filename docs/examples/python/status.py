"""Step 8 of a verification: the status of the licence and of its certificates (V11 to V14). `v` is a verdict.Verification."""
import math
import re

from documents import REVOCATION_REASONS
from statuslog import CRLS, FINAL, State, state_of, subject_of
from view import certificate_of

FAILED, UNKNOWN, NOTE = range(3)  # in the order of V1
FAILING_STATES = {"revoked": "credential-revoked", "rescinded": "credential-terminated", "cancelled": "credential-terminated",
                  "lapsed": "credential-terminated", "superseded": "credential-superseded", "not-active": "credential-not-active",
                  "suspended": "credential-suspended"}


def licence_states(v):
    """V11: the states of the licence's names that have one."""
    claims, authority, log = v.claims, v.anchor.authority, v.province.log

    def subjects(identifier):
        return [subject_of("handle", handle) for handle in identifier and v.province.handles(identifier) or ()]

    def of_version(event):
        return "of-version:" in (event.source or "")

    states = [log.state(authority, "credential", [subject_of("handle", claims.handle), *subjects(claims.identifier)], v.when)]
    for number in claims.numbers:
        if re.fullmatch("[A-Za-z0-9_/-]{1,64}", number):
            events = log.events(authority, "credential", subjects(f"LOCAL:{claims.type}:{authority}:{number}"))
            state = state_of(*events, v.when)
            if state and claims.identifier and not claims.identifier.upper().startswith("LOCAL:"):
                reused = state.event.status == "valid" and of_version(state.event)
                state = None if reused else state_of(*([e for e in part if not of_version(e)] for part in events), v.when)
            states.append(state)
        bare = log.state(authority, "credential", subjects(number), v.when)
        states.append(bare._replace(status="other") if bare and bare.status != "valid" else bare)
    return list(filter(None, states))


def transfer_arrived(v, event):
    """V11: whether a history of the successor has the licence as its latest predecessor."""
    province = event.successor and v.provinces.get(event.successor[0])
    if not province or not province.available:
        return False
    histories = (history for (_, *name), history in province.log.counted.items() if name == ["credential", event.successor[1]])
    return any([e.predecessor for e in history if e.predecessor][-1:] == [(v.claims.province, event.subject)] for history in histories)


def licence(v):
    """V11, V12."""
    claims, province, authority, coverage = v.claims, v.province, v.anchor.authority, v.anchor.statusCoverage
    if not province.available:
        yield UNKNOWN, 8, "verifier-not-ready"
        return
    states, overdue, times = licence_states(v), province.overdue(authority), province.heartbeat(authority)
    silent = overdue and times and times[1] + province.trust.intervals[authority] + province.clocks.grace < v.now
    for status, _, event in states:
        if status == "expired":
            yield (UNKNOWN, 7, "clock-in-doubt") if v.clock_in_doubt else (FAILED, 7, "expired")
        elif status == "suspended" and (silent or province.freshness == "expired"):
            yield UNKNOWN, 8, "data-past-grace"
        elif status in FAILING_STATES:
            yield FAILED, 8, FAILING_STATES[status]
        elif status == "transferred":
            yield (FAILED, 8, "credential-superseded") if transfer_arrived(v, event) else (UNKNOWN, 8, "transfer-pending")
        elif status != "valid":
            yield UNKNOWN, 8, "status-unknown"
    handles = province.handles(claims.identifier or "")
    cases = (((claims.identifier or claims.numbers) and handles is None, "verifier-not-ready"),
             (overdue, "status-not-reported"),
             (times and v.when < min(v.now, times[0]), "status-unknown"),
             (v.when > v.now + v.skew, "valid-at-in-future"),
             (claims.identifier and handles and claims.handle not in handles, "status-unknown"),
             (not states and coverage.since and v.when < coverage.since, "status-unknown"))
    yield from ((UNKNOWN, 8, code) for applies, code in cases if applies)
    if not states and coverage.kind == "none":
        yield NOTE, 8, "status-not-published"


def judged(v):
    """V13: the certificates of the path, except a root above the anchor, each with its issuer."""
    pairs = list(zip(v.path, v.path[1:] + v.path[-1:]))
    return pairs if v.path[-1] is certificate_of(v.anchor) else pairs[:-1]


def certificate_states(v, cert, province, authority):
    """V13: the states of a certificate, one for each source that has any."""
    subjects = [subject_of("certificate", cert.issuer + cert.serial.raw)]
    for source in (authority, CRLS) if province.available else ():
        ever, then = (province.log.state(source, "certificate", subjects, when) for when in (math.inf, v.when))
        if state := ever if ever and ever.status == "revoked" else then:
            yield state
    for series in v.national.revokedCertificates or ():
        for entry in series.entries if series.issuer == cert.issuer else ():
            status = REVOCATION_REASONS[entry.reason]
            if entry.serial == cert.serial.content.hex() and (status == "revoked" or entry.since <= v.when):
                yield State(status, entry.since, None)


def certificates(v):
    """V13."""
    for cert, _ in judged(v):
        for status, since, _ in certificate_states(v, cert, v.province, v.anchor.authority):
            if status == "suspended" and v.province.freshness == "expired":
                yield UNKNOWN, 8, "data-past-grace"
            elif (status in FINAL or status == "suspended") and since <= v.claims.issued:
                yield FAILED, 8, "signer-revoked"
            elif status in FINAL and (status != "revoked" or v.recorded_before(since)):
                yield NOTE, 8, "signer-ended-later"
            elif status != "valid":
                yield UNKNOWN, 8, "status-unknown" if status == "in-doubt" else "signer-unconfirmed"
    signer = v.path[0]
    above = list(certificate_states(v, signer, v.province, v.anchor.authority))
    for province, anchor in v.listed:
        if not (cert := certificate_of(anchor)) or cert.key != signer.key:
            continue
        others = [*certificate_states(v, cert, province, anchor.authority), *certificate_states(v, signer, province, anchor.authority),
                  *certificate_states(v, cert, v.province, v.anchor.authority)]
        if any(state.status in ("revoked", "suspended") and state not in above for state in others):
            yield UNKNOWN, 8, "signer-unconfirmed"


def crls(v):
    """V14."""
    province = v.province
    for cert, issuer in judged(v) if province.available else ():
        if events := province.log.history(CRLS, "crl", subject_of("crl", cert.issuer + issuer.key_id)):
            late = min(v.when, cert.not_after) - events[-1].expires
            if late > province.clocks.grace and province.entry.status != "withdrawn":
                yield UNKNOWN, 8, "crl-unavailable"
            elif late > 0:
                yield NOTE, 8, "note"
        elif any(anchor.crls and certificate_of(anchor) in (cert, issuer) for anchor in province.anchors.values()):
            yield UNKNOWN, 8, "crl-unavailable"
