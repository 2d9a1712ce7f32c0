"""Step 8 of a verification: the status of the licence and of its certificates (V11 to V14). `v` is
a verdict.Verification.
"""

import math
from types import SimpleNamespace
import re

from documents import REVOCATION_REASONS
from statuslog import CRLS, FINAL, LONGEST_HISTORY, UNDATED, State, settles, state_of, subject_of
from view import certificate_of

FAILED, UNKNOWN, NOTE = range(3)  # in the order of V1
FAILING_STATES = {
    "revoked": "credential-revoked",
    "rescinded": "credential-terminated",
    "cancelled": "credential-terminated",
    "lapsed": "credential-terminated",
    "superseded": "credential-superseded",
    "not-active": "credential-not-active",
    "suspended": "credential-suspended",
}


def issuer_in(identifier):
    """V9: the code that follows the type in a 证照标识 (GB/T 36904)."""
    found = re.fullmatch(r"(?:1\.2\.156\.3005\.2\.)?[^.]*\.([^.]*)(?:\.[^.]*){3}", (identifier or "").upper())
    return found and found[1]


def _check_character(parts):
    """V11: ISO 7064 MOD 37,36."""
    product = 36
    for character in "".join(parts):
        product = ((product + int(character, 36)) % 36 or 36) * 2 % 37

    return "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"[(37 - product) % 36]


def _lower_versions(identifier):
    """V11: the identifiers of at most 8 lower versions, the highest first."""
    found = re.fullmatch(
        r"(?:1\.2\.156\.3005\.2\.)?([0-9A-Z]{18}[0-9]{3})\.([0-9A-Z]+)\.([0-9A-Z]+)\.([0-9]{3})\.(.)",
        (identifier or "").upper(),
    )
    if not found or _check_character(found.groups()[:4]) != found[5]:
        return

    for version in range(int(found[4]) - 1, 0, -1)[:8]:
        parts = [*found.groups()[:3], f"{version:03}"]
        yield ".".join(["1.2.156.3005.2", *parts, _check_character(parts)])


def _lower_casts_doubt(v):
    """V11."""
    for identifier in _lower_versions(v.claims.identifier):
        subjects = [subject_of("handle", handle) for handle in v.province.handles(identifier)]
        if state := v.province.log.state(v.anchor.authority, "credential", subjects, v.when):
            status = state.event.status if state.status == "in-doubt" else state.status
            return status in ("suspended", "revoked", "rescinded")

    return False


def _only_links(state):
    """V12."""
    return (state.status, state.since, state.event.source) == ("valid", UNDATED, "of-file") and not any(
        e.expires for e in state.remaining
    )


def licence(v):
    """V11, V12."""
    claims, province, authority, coverage = v.claims, v.province, v.anchor.authority, v.anchor.statusCoverage
    if not province.available:
        yield UNKNOWN, 8, "verifier-not-ready"
        return

    handles = claims.identifier and province.handles(claims.identifier)
    subjects = [subject_of("handle", handle) for handle in (claims.handle, *(handles or ()))]
    state = province.log.state(authority, "credential", subjects, v.when)
    overdue, times = province.overdue(authority), province.heartbeat(authority)
    silent = overdue and times and times[1] + province.trust.intervals[authority] + province.clocks.grace < v.now
    status = state.status if state else "valid"
    if status == "expired":
        yield (UNKNOWN, 7, "clock-in-doubt") if v.clock_in_doubt else (FAILED, 7, "expired")
    elif status == "suspended" and (silent or province.freshness == "expired"):
        yield UNKNOWN, 8, "data-past-grace"
    elif status in FAILING_STATES:
        yield FAILED, 8, FAILING_STATES[status]
    elif status == "transferred":
        yield UNKNOWN, 8, "transfer-pending"
    elif status != "valid" or (not state and _lower_casts_doubt(v)):
        yield UNKNOWN, 8, "status-unknown"

    unstated = not state or _only_links(state)
    cases = (
        (claims.identifier and province.lacks_key, "verifier-not-ready"),
        (
            unstated and claims.identifier and coverage.kind == "log" and not province.trust.subject_keys,
            "verifier-not-ready",
        ),
        (overdue, "status-not-reported"),
        (times and v.when < min(v.now, times[0]), "status-unknown"),
        (v.when > v.now + v.skew, "valid-at-in-future"),
        (handles and claims.handle not in handles, "status-unknown"),
        (unstated and coverage.since and v.when < coverage.since, "status-unknown"),
    )
    yield from ((UNKNOWN, 8, code) for applies, code in cases if applies)
    if unstated and coverage.kind == "none":
        yield NOTE, 8, "status-not-published"


def _judged(v):
    """V13: the certificates of the path, except a root above the anchor."""
    return v.path if v.path[-1] is certificate_of(v.anchor) else v.path[:-1]


def _logged_states(v, cert, authorities):
    """V13: (state, history, void events) of a certificate, for each authority apart."""
    for authority in authorities if v.province.available else ():
        history, void = v.province.log.events(
            authority, "certificate", [subject_of("certificate", cert.issuer + cert.serial.raw)]
        )
        ever = state_of(history, void, math.inf)
        if ever and ever.status in ("revoked", "in-doubt"):
            yield ever, history, void

        if ever and ever.status != "revoked" and (state := state_of(history, void, v.when)):
            yield state, history, void


def _certificate_states(v, cert):
    """V13: the same for the three sources."""
    yield from _logged_states(v, cert, (v.anchor.authority, CRLS))
    for series in v.national.revokedCertificates or ():
        for entry in series.entries if series.issuer == cert.issuer else ():
            status = REVOCATION_REASONS[entry.reason]
            if entry.serial == cert.serial.content.hex() and (status == "revoked" or entry.since <= v.when):
                event = SimpleNamespace(history=(CRLS,), status=status, source=entry.reason)
                yield State(status, entry.since), [event], []


def _proven_older(v, state, history, void):
    """V13: whether an issuance counts as earlier than a revocation."""
    revocations = [e for e in [*history, *void] if e.status == "revoked"]
    without_reason = all(e.history[0] == CRLS and e.source == "unspecified" for e in revocations)
    return v.recorded_before(math.inf if without_reason else state.since)


def _by_table(v, state, history, void):
    """V13: the findings for one state."""

    def hidden(event):
        return (event.status == "revoked" or event.effective <= v.claims.issued) and not any(
            settles(e, event) or e.status == event.status and e.effective <= event.effective for e in history
        )

    if state.status == "suspended" and v.province.freshness == "expired":
        yield UNKNOWN, 8, "data-past-grace"
    elif state.status in FINAL | {"suspended"} and state.since <= v.claims.issued:
        yield FAILED, 8, "signer-revoked"
    elif state.status not in FINAL:
        if state.status != "valid":
            yield UNKNOWN, 8, "status-unknown" if state.status == "in-doubt" else "signer-unconfirmed"
    elif len(history) > LONGEST_HISTORY or state.status == "revoked" and not _proven_older(v, state, history, void):
        yield UNKNOWN, 8, "signer-unconfirmed"
    else:
        yield (UNKNOWN, 8, "status-unknown") if any(map(hidden, void)) else (NOTE, 8, "signer-ended-later")


def certificates(v):
    """V13."""
    signer = v.path[0]
    direct, indirect = [found for cert in _judged(v) for found in _certificate_states(v, cert)], []
    twins = [
        (cert, a.authority)
        for a in v.province.anchors.values()
        if (cert := certificate_of(a)) and cert.key == signer.key
    ]
    for cert in dict.fromkeys([signer, *(cert for cert, _ in twins)]):
        if cert is not signer:
            indirect += _certificate_states(v, cert)

        for authority in dict.fromkeys(authority for _, authority in twins if authority != v.anchor.authority):
            owner = cert is signer and (signer, authority) in twins and authority == signer.organization_code
            (direct if owner else indirect).extend(_logged_states(v, cert, [authority]))

    for found in direct:
        yield from _by_table(v, *found)

    for state, history, void in indirect:
        if state.status == "revoked" and state.since > v.claims.issued and _proven_older(v, state, history, void):
            yield NOTE, 8, "signer-ended-later"
        elif state.status not in FINAL - {"revoked"} | {"valid"}:
            yield UNKNOWN, 8, "signer-unconfirmed"


def crls(v):
    """V14."""
    province = v.province
    known = [*v.path, *v.national.roots, *province.cas]
    for cert in _judged(v) if province.available else ():
        subjects = [subject_of("crl", cert.issuer + ca.key_id) for ca in known if ca.subject == cert.issuer]
        if last := [event for subject in subjects for event in province.log.history(CRLS, "crl", subject)[-1:]]:
            late = min(v.when, cert.not_after) - max(last, key=lambda e: e.effective).expires
            if late > 0 and province.entry.status != "withdrawn":
                yield (UNKNOWN, 8, "crl-unavailable") if late > province.clocks.grace else (NOTE, 8, "note")
        elif any(anchor.crls and certificate_of(anchor) is cert for anchor in province.anchors.values()):
            yield UNKNOWN, 8, "crl-unavailable"
        elif cert.names_crl and not (cert.is_ca and cert in v.path[-2:]):
            yield NOTE, 8, "crl-not-checked"
