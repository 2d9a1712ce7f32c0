"""Step 8 of a verification: the status of the licence and of its certificates (V11 to V14). `v` is
a verdict.Verification.
"""

import math
from types import SimpleNamespace
import re

from documents import REVOCATION_REASONS
from statuslog import CRLS, FINAL, LONGEST_HISTORY, UNDATED, State, expiry_event_of, settles, state_of, subject_of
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


def _check_character(parts):
    """L11: ISO 7064 MOD 37,36."""
    product = 36
    for character in "".join(parts):
        product = ((product + int(character, 36)) % 36 or 36) * 2 % 37

    return "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"[(37 - product) % 36]


def _parse_identifier(identifier):
    """L11: the type, issuer, serial and version of a 证照标识, or None for any other text."""
    found = re.fullmatch(
        r"(?:1\.2\.156\.3005\.2\.)?([0-9A-Z]{18}[0-9]{3})\.([0-9A-Z]{1,32})\.([0-9A-Z]{1,64})\.(?!000)([0-9]{3})\.(.)",
        (identifier or "").encode().upper().decode(),
    )
    if not found or _check_character(found.groups()[:4]) != found[5]:
        return None

    return found.groups()[:4]


def issuer_in(identifier):
    """V9: the issuer of a 证照标识, or None."""
    parts = _parse_identifier(identifier)
    return parts and parts[1]


def _lower_versions(identifier):
    """V11: the identifiers of at most 8 lower versions, the highest first."""
    current_parts = _parse_identifier(identifier)
    if not current_parts:
        return

    for version in range(int(current_parts[3]) - 1, 0, -1)[:8]:
        parts = [*current_parts[:3], f"{version:03}"]
        yield ".".join(["1.2.156.3005.2", *parts, _check_character(parts)])


def _lower_version_is_adverse(v):
    """Reports whether the nearest lower version that has a status is suspended, revoked or
    rescinded (V11).
    """
    for identifier in _lower_versions(v.claims.identifier):
        subjects = [subject_of("handle", handle) for handle in v.province.handles(identifier)]
        if state := v.province.log.state(v.anchor.authority, "credential", subjects, v.valid_at):
            status = state.event.status if state.status == "in-doubt" else state.status
            return status in ("suspended", "revoked", "rescinded")

    return False


def _only_links(state):
    """Reports whether the state only links the licence to a file, without stating a status (V12)."""
    is_link = (state.status, state.since, state.event.source) == ("valid", UNDATED, "of-file")
    return is_link and not expiry_event_of(state.remaining)


def licence(v):
    """Yields the findings about the status of the licence (V11, V12)."""
    claims, province, authority, coverage = v.claims, v.province, v.anchor.authority, v.anchor.statusCoverage
    if not province.available:
        yield UNKNOWN, 8, "verifier-not-ready"
        return

    handles = claims.identifier and province.handles(claims.identifier)
    subjects = [subject_of("handle", handle) for handle in (claims.handle, *(handles or ()))]
    state = province.log.state(authority, "credential", subjects, v.valid_at)
    overdue, first, latest = province.heartbeat(authority)
    silent = latest and latest + province.trust.intervals[authority] + province.clocks.grace < v.now
    status = state.status if state else "valid"
    if status == "expired":
        yield (UNKNOWN, 7, "clock-in-doubt") if v.clock_in_doubt else (FAILED, 7, "expired")
    elif status == "suspended" and (silent or province.freshness == "expired"):
        yield UNKNOWN, 8, "data-past-grace"
    elif status in FAILING_STATES:
        yield FAILED, 8, FAILING_STATES[status]
    elif status == "transferred":
        yield UNKNOWN, 8, "transfer-pending"
    elif status != "valid" or (not state and _lower_version_is_adverse(v)):
        yield UNKNOWN, 8, "status-unknown"

    unstated = not state or _only_links(state)
    only_listed = state and (state.status, state.since) == ("valid", UNDATED)
    is_key_missing = claims.identifier and province.is_key_missing
    positive_since = province.trust.positive_since.get(authority)
    is_positive = coverage.kind == "log" and positive_since and max(v.now, v.valid_at) >= positive_since
    cases = (
        (is_key_missing, "verifier-not-ready"),
        (
            unstated and claims.identifier and coverage.kind == "log" and not province.trust.subject_keys,
            "verifier-not-ready",
        ),
        (overdue, "status-not-reported"),
        (first and v.valid_at < min(v.now, first), "status-unknown"),
        (v.valid_at > v.now + v.skew, "valid-at-in-future"),
        (handles and claims.handle not in handles, "status-unknown"),
        ((unstated or only_listed) and coverage.since and v.valid_at < coverage.since, "status-unknown"),
        (unstated and is_positive and not is_key_missing, "status-unknown"),
    )
    yield from ((UNKNOWN, 8, code) for applies, code in cases if applies)
    if unstated and coverage.kind == "none":
        yield NOTE, 8, "status-not-published"


def _certificates_to_judge(v, path):
    """V13: the certificates of a path, except a root above the anchor."""
    is_anchor = [cert.key for cert in path].index(certificate_of(v.anchor).key) == len(path) - 1
    return path if is_anchor else path[:-1]


def _adverse_state(history, void, valid_at):
    """Returns a certificate's state, or None if it is not adverse (V13). L9 does not apply here."""
    state = state_of(history, void, valid_at)
    return state if state and state.status not in ("valid", "expired") else None


def _logged_states(v, cert, authorities):
    """Yields a certificate's (state, history, void events) separately for each authority (V13)."""
    for authority in authorities if v.province.available else ():
        history, void = v.province.log.events(
            authority, "certificate", [subject_of("certificate", cert.issuer + cert.serial.raw)]
        )
        state = _adverse_state(history, void, v.valid_at)
        current_state = _adverse_state(history, void, v.now)
        compromise_applies = (
            current_state and current_state.status == "revoked" and (not state or state.status in FINAL)
        )
        doubt_applies = current_state and current_state.status == "in-doubt" and not state
        if compromise_applies or doubt_applies:
            state = current_state

        if state:
            yield state, history, void


def _certificate_states(v, cert):
    """Yields a certificate's adverse states from the authority, CRLs and national list (V13)."""
    yield from _logged_states(v, cert, (v.anchor.authority, CRLS))
    for series in v.national.revokedCertificates or ():
        for entry in series.entries if series.issuer == cert.issuer else ():
            status = REVOCATION_REASONS[entry.reason]
            if entry.serial == cert.serial.content.hex() and (status == "revoked" or entry.since <= v.valid_at):
                event = SimpleNamespace(history=(CRLS,), status=status, source=entry.reason)
                yield State(status, entry.since), [event], []


def _has_no_reason(history, void):
    """V13: whether all revocations come from CRL entries without a reason."""
    revocations = [e for e in [*history, *void] if e.status == "revoked"]
    return all(e.history[0] == CRLS and e.source == "unspecified" for e in revocations)


def _proven_older(v, state, history, void):
    """V13: whether an issuance counts as earlier than a revocation."""
    return v.recorded_before(math.inf if _has_no_reason(history, void) else state.since)


def _finding_for(v, state, history, void, additional=False, is_ca=False, is_signer=False):
    """Returns the finding for one state from the table in V13. `additional` selects the column for
    additional sources.
    """

    def hidden(event):
        return (event.status == "revoked" or event.effective <= v.claims.issued) and not any(
            settles(e, event) or e.status == event.status and e.effective <= event.effective for e in history
        )

    unconfirmed = UNKNOWN, 8, "signer-unconfirmed"
    suspended = state.status == "suspended"
    if state.status == "in-doubt":
        return UNKNOWN, 8, "status-unknown"

    if suspended and v.province.freshness == "expired":
        return unconfirmed if additional else (UNKNOWN, 8, "data-past-grace")

    if not suspended and state.status not in FINAL:
        return unconfirmed

    if state.since <= v.claims.issued:
        has_no_reason = state.status == "revoked" and _has_no_reason(history, void)
        is_orderly_end = state.status in FINAL - {"revoked"}
        if is_signer and (is_orderly_end or has_no_reason) and v.carries_newer_renewal():
            return unconfirmed

        replaced = state.status == "superseded" or has_no_reason
        return unconfirmed if additional or (is_ca and replaced) else (FAILED, 8, "signer-revoked")

    if len(history) > LONGEST_HISTORY:
        return unconfirmed

    if any(map(hidden, void)):
        return UNKNOWN, 8, "status-unknown"

    if suspended or (state.status == "revoked" and not _proven_older(v, state, history, void)):
        return unconfirmed

    return NOTE, 8, "signer-ended-later"


def _additional_states(v):
    """Yields (state, history, void events, whether the table's last column applies) for the
    additional sources (V13).
    """
    signer = v.path[0]
    listed = dict.fromkeys(
        (cert, anchor.authority)
        for anchor in v.province.anchors.values()
        if (cert := certificate_of(anchor)) and cert.key == signer.key and not v.province.rejection(anchor)
    )
    attached = [cert for cert in v.claims.embedded_certs[:1] if cert.key == signer.key]
    for cert in dict.fromkeys([*(cert for cert, _ in listed), *attached]):
        if cert is not signer:
            yield from ((*found, True) for found in _certificate_states(v, cert))

    for cert, authority in listed:
        if authority != v.anchor.authority:
            is_owner = cert is signer and authority == signer.organization_code
            yield from ((*found, not is_owner) for found in _logged_states(v, cert, [authority]))


def judge_path(v, path):
    """V13: the findings of the three sources about the certificates of a path."""
    for cert in _certificates_to_judge(v, path):
        for found in _certificate_states(v, cert):
            yield _finding_for(v, *found, is_ca=cert is not path[0], is_signer=cert is path[0])


def _judge_ca_keys(v):
    """V13: the findings about a CA's key that is compromised under a certificate outside the path."""
    for cert in filter(None, map(certificate_of, v.province.anchors.values())):
        if any(cert.key == ca.key and cert is not ca for ca in v.path[1:]):
            for state, history, void in _certificate_states(v, cert):
                if state.status == "in-doubt" or (state.status == "revoked" and not _has_no_reason(history, void)):
                    yield _finding_for(v, state, history, void)


def certificates(v):
    """Yields the findings about the status of the signer's certificates (V13)."""
    yield from judge_path(v, v.path)
    yield from _judge_ca_keys(v)

    for state, history, void, additional in _additional_states(v):
        is_orderly_end = state.status in FINAL - {"revoked"}
        if not is_orderly_end:
            yield _finding_for(v, state, history, void, additional)


def crls(v):
    """Yields the findings about missing or overdue CRLs (V14)."""
    if len(v.path) == 1 and not v.path[0].is_ca:
        if v.path[0].names_crl:
            yield NOTE, 8, "note"

        return

    province = v.province
    known = [*v.path, *v.national.roots, *province.cas]
    for cert in _certificates_to_judge(v, v.path) if province.available else ():
        subjects = [subject_of("crl", cert.issuer + ca.key_id) for ca in known if ca.subject == cert.issuer]
        if last := [event for subject in subjects for event in province.log.history(CRLS, "crl", subject)]:
            overdue_seconds = min(v.valid_at, cert.not_after) - max(last, key=lambda e: e.effective).expires
            if overdue_seconds > 0 and province.entry.status != "withdrawn":
                yield (UNKNOWN, 8, "crl-unavailable") if overdue_seconds > province.clocks.grace else (NOTE, 8, "note")
        elif any(anchor.crls and certificate_of(anchor) is cert for anchor in province.anchors.values()):
            yield UNKNOWN, 8, "crl-unavailable"
        elif cert.names_crl and not (cert.is_ca and cert in v.path[-2:]):
            yield NOTE, 8, "crl-not-checked"
