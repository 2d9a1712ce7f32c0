"""The result for a licence (V1 to V10, V15)."""

from copy import copy

import ht1
import status
import view
from certificates import DIGITAL_SIGNATURE, NON_REPUDIATION, paths
from documents import home_of, status_at
from encoding import Refused, matches, sm3
from status import FAILED, NOTE, UNKNOWN
from statuslog import subject_of
from view import certificate_of

PKIX = "1.3.6.1.5.5.7.3."
NOT_FOR_DOCUMENTS = {
    "1.3.6.1.4.1.311.10.3.3",
    "2.16.840.1.113730.4.1",
    "1.3.6.1.4.1.311.2.1.21",
    "1.3.6.1.4.1.311.2.1.22",
}


def verify(reader, code, now, valid_at=None, accept_stale=False):
    """V1: the result for an HT1 code, and its reason codes."""
    if reader.national and not reader.ready:  # F4
        return "indeterminate", ["verifier-not-ready"]

    try:
        claims = ht1.read(code)
    except Refused as refusal:
        return "not-read", [refusal.code]

    if not reader.national:
        return "indeterminate", ["verifier-not-ready"]

    findings = sorted(
        Verification(reader, claims, now, valid_at or now).run(accept_stale), key=lambda finding: finding[:2]
    )
    result = ("invalid", "indeterminate", "valid")[findings[0][0] if findings else NOTE]
    return result, list(dict.fromkeys(reason for _, _, reason in findings))


def is_credit_code(code):
    """Reports whether `code` is a valid unified social credit code (GB 32100)."""
    alphabet = "0123456789ABCDEFGHJKLMNPQRTUWXY"
    return (
        len(code) == 18
        and code[2:8].isdigit()
        and all(c in alphabet for c in code)
        and alphabet.index(code[17]) == -sum(alphabet.index(c) * 3**i for i, c in enumerate(code[:17])) % 31
    )


def _lists_subject(anchor, cert):
    """Reports whether the certificate's subject is among the anchor's subjects (V3)."""
    return cert.organization_code in anchor.subjects or cert.subject_digest.hex() in anchor.subjects


def _covers(anchor, cert):
    """Reports whether the anchor covers the certificate, whoever has issued it (V3)."""
    anchor_cert = certificate_of(anchor)
    if not anchor_cert.is_ca:
        return cert is anchor_cert

    return (cert is anchor_cert or not cert.is_ca) and _lists_subject(anchor, cert)


def _credit_code(cert):
    """Returns the certificate's unified social credit code, or None (V4)."""
    return cert.organization_code if is_credit_code(cert.organization_code or "") else None


def _belongs_to(cert, anchor):
    """Reports whether the certificate belongs to the anchor's owner (V4)."""
    anchor_cert, code = certificate_of(anchor), _credit_code(cert)
    if code == anchor.authority:
        return True

    if anchor_cert.is_ca:
        return _covers(anchor, cert)

    return cert.subject == anchor_cert.subject or (code is not None and code == _credit_code(anchor_cert))


def _allows_signing(path):
    """Reports whether the key usages in the path allow documents to be signed (V5)."""

    def fits(purposes):
        return (
            purposes is None
            or purposes == {PKIX + "2"}
            or any(
                p in (PKIX + "4", PKIX + "36") or not p.startswith(PKIX) and p not in NOT_FOR_DOCUMENTS
                for p in purposes
            )
        )

    return path[0].allows_usage(DIGITAL_SIGNATURE | NON_REPUDIATION) and all(fits(cert.purposes) for cert in path)


class Verification:
    """Each step yields findings: (FAILED, UNKNOWN or NOTE; the step's number; a reason code)."""

    def __init__(self, reader, claims, now, valid_at):
        self.claims, self.now, self.valid_at = claims, now, valid_at
        self.national, self.skew = reader.national, reader.national.policy.skew
        newest = max((stored.head.issued for stored in reader.provinces.values() if stored.head), default=0)
        self.clock_in_doubt = now + self.skew < min(reader.last_accepted_at, newest)  # V15
        self.provinces = view.provinces(reader, now)
        self.anchors = [(p, anchor) for p in self.provinces.values() for anchor in p.anchors.values()]
        self.province = self.provinces.get(claims.province)
        self.anchor = self.province and self.province.anchors.get(claims.anchor)
        self.path = None  # from the signer to a root, once step 2 has passed

    def run(self, accept_stale):
        yield from self.signature()
        if self.path:
            for step in self.chain, self.standing, self.key_compromise, self.grant, self.dates:
                yield from step()

            for part in status.licence, status.certificates, status.crls:
                yield from part(self)

        yield from self.freshness(accept_stale)

    def covered_paths(self, province, anchor):
        """Returns the paths to a root from each certificate that has the claimed key ID and is
        covered by the anchor (V2, V3).
        """
        anchor_cert, embedded_certs = certificate_of(anchor), self.claims.embedded_certs
        if not anchor_cert or "ca" in anchor.roles or None in embedded_certs:
            return []

        signers = [
            cert
            for cert in dict.fromkeys([anchor_cert, *embedded_certs[:1]])
            if cert.key_id.startswith(self.claims.kid) and _covers(anchor, cert)
        ]
        if not signers or province.rejection(anchor):
            return []

        cas = [*province.path_cas, *self.national.roots]
        renewals = [ca for ca in cas if (ca.subject, ca.key) == (anchor_cert.subject, anchor_cert.key)]
        return [
            path
            for signer in signers
            for lower in paths([signer], embedded_certs[1:], [anchor_cert, *renewals])
            for path in paths(lower, province.path_cas, province.roots_for(anchor))
        ]

    def in_force(self, path):
        """Reports whether the path was valid at issuance. Only the signer's notBefore counts (V5)."""
        return path[0].not_before <= self.claims.issued <= min(cert.not_after for cert in path)

    def is_certified_later(self, path):
        return path[0].not_before <= self.claims.issued < max(cert.not_before for cert in path)

    def preference(self, path):
        """Returns a sort key that is greater for a better path (V5)."""
        trial = copy(self)
        trial.path = path
        outcomes = [outcome for outcome, _, _ in status.judge_path(trial, path)]
        if not _allows_signing(path):
            outcomes.append(UNKNOWN)

        return self.in_force(path), min(outcomes, default=NOTE + 1), not self.is_certified_later(path)

    def signature(self):
        """Verifies the signature and selects the best certificate path (V2)."""
        claims = self.claims
        if self.province and not self.province.trust:
            yield UNKNOWN, 2, "trust-list-unavailable"
            return

        anchor_cert = self.anchor and certificate_of(self.anchor)
        signers = [
            anchor_cert if anchor_cert and anchor_cert.key_id.startswith(claims.kid) else None,
            *claims.embedded_certs[:1],
        ]
        if not all(claims.signed.signed_by(cert.key) for cert in signers if cert):
            yield FAILED, 2, "signature-invalid"
        elif covered := self.anchor and self.covered_paths(self.province, self.anchor):
            self.path = max(covered, key=self.preference)
        else:
            yield self.uncovered_finding(anchor_cert)

    def uncovered_finding(self, anchor_cert):
        """Returns the finding for a signer that the anchor does not cover (V4)."""
        claims, home = self.claims, self.provinces.get(home_of(self.claims.authority))
        if self.anchor and self.province.rejection(self.anchor) or None in claims.embedded_certs:
            return UNKNOWN, 2, "enrolment-incomplete"

        if (
            anchor_cert
            and not claims.embedded_certs
            and not anchor_cert.is_ca
            and not anchor_cert.key_id.startswith(claims.kid)
        ):
            return FAILED, 2, "issuer-impersonated"

        if self.type_is_complete():
            return FAILED, 2, "improperly-issued"

        known = self.anchor or any(p is home for p, _ in self.anchors_of(claims.authority))
        elsewhere = any(
            claims.signed.signed_by(path[0].key) for p, anchor in self.anchors for path in self.covered_paths(p, anchor)
        )
        return UNKNOWN, 2, "issuer-in-doubt" if known and not self.is_renewed() or elsewhere else "issuer-not-enrolled"

    def anchors_of(self, authority):
        """V3: the anchors, with their provinces, by which an authority is listed."""
        return [(p, anchor) for p, anchor in self.anchors if anchor.authority == authority and p.lists(anchor)]

    def is_renewed(self):
        """Reports whether the embedded certificate appears to renew an enrolled one (V4)."""
        embedded_certs, anchors = (
            self.claims.embedded_certs,
            [anchor for _, anchor in self.anchors_of(self.claims.authority)],
        )
        if self.anchor and self.province.lists(self.anchor):
            anchors.append(self.anchor)

        return any(self.embedded_paths()) and any(_belongs_to(embedded_certs[0], anchor) for anchor in anchors)

    def embedded_paths(self):
        """Yields the paths from the first embedded certificate to a root (V4, V5)."""
        if embedded_certs := self.claims.embedded_certs:
            intermediates = embedded_certs[1:] + [ca for p in self.provinces.values() for ca in p.cas]
            yield from paths(embedded_certs[:1], intermediates, self.national.roots)

    def is_renewal_path(self, path):
        """Reports whether an embedded path meets the three conditions for a renewal (V5)."""
        listed_cert = certificate_of(self.anchor)
        if self.path[0] is not listed_cert or path[0].key != listed_cert.key or not self.in_force(path):
            return False

        is_withdrawn = any(
            p is self.province and _covers(anchor, path[0]) and status_at(anchor, self.claims.issued) == "withdrawn"
            for p, anchor in self.anchors_of(self.anchor.authority)
        )
        trial = copy(self)
        trial.path = path
        findings = [*trial.key_compromise(), *status.certificates(trial)]
        return not is_withdrawn and all(outcome != FAILED for outcome, _, _ in findings)

    def carries_newer_renewal(self):
        """Reports whether the embedded certificate is a renewal that is newer than the signer's (V13)."""
        signer = self.path[0]
        return any(
            (path[0].not_after, path[0].not_before) > (signer.not_after, signer.not_before)
            and self.is_renewal_path(path)
            for path in self.embedded_paths()
        )

    def type_is_complete(self):
        """Reports whether the home province has enrolled all issuers of this type (V4, third row)."""
        home, kind = self.provinces.get(home_of(self.claims.authority)), self.claims.type
        return (
            home
            and home.standing == "fresh"
            and matches(home.entry.types, kind)
            and kind in (home.trust.completeTypes or ())
            and not (
                self.is_renewed()
                and any(kind in anchor.credentialTypes for _, anchor in self.anchors_of(self.claims.authority))
            )
        )

    def chain(self):
        """Checks the validity periods and key usages of the certificate path (V5)."""
        if not self.in_force(self.path):
            if any(map(self.is_renewal_path, self.embedded_paths())):
                yield UNKNOWN, 3, "enrolment-incomplete"
            else:
                yield FAILED, 3, "improperly-issued"

        if self.is_certified_later(self.path):
            yield NOTE, 3, "note"

        if not _allows_signing(self.path):
            yield (NOTE, 3, "note") if len(self.path) == 1 and not self.path[0].is_ca else (
                UNKNOWN,
                3,
                "enrolment-incomplete",
            )

    def standing(self):
        """Checks whether the anchor or the province is suspended or withdrawn (V6, V7)."""
        entry = self.province.entry
        anchor_then, province_then = status_at(self.anchor, self.claims.issued), status_at(entry, self.claims.issued)
        if anchor_then is None:
            yield UNKNOWN, 4, "enrolment-incomplete"

        if anchor_then == "granted" and status_at(self.anchor, self.now) in ("withdrawn", "suspended"):
            yield NOTE, 4, "signer-ended-later"

        if "withdrawn" in (anchor_then, province_then):
            yield FAILED, 4, "signer-revoked"

        if "suspended" in (anchor_then, province_then):
            yield UNKNOWN, 4, "signer-unconfirmed"

        if province_then in (None, "admitted") and {entry.status, status_at(entry, self.now)} & {
            "suspended",
            "withdrawn",
        }:
            yield UNKNOWN, 8, "status-unknown"

    def issuances(self):
        """The events of kind 6 in which the anchor's authority has logged this credential."""
        signed, log = self.claims.signed, self.province.log
        return (
            log.history(
                self.anchor.authority, "issuance", subject_of("issuance", sm3(signed.message) + signed.signature)
            )
            if log
            else []
        )

    def recorded_before(self, time):
        return any(event.recorded < time for event in self.issuances())

    def key_compromise(self):
        """Checks whether a key in the path has been reported as compromised (V8)."""
        signer, issued, compromised_anchors = self.path[0], self.claims.issued, []
        keys = [cert.key for cert in self.path]
        anchor_index = keys.index(certificate_of(self.anchor).key)
        for province, anchor in self.anchors:
            if not (anchor.compromisedSince and (cert := certificate_of(anchor))):
                continue

            if province is self.province:
                if cert.key in keys[: anchor_index + 1] or cert.key in keys and _lists_subject(anchor, signer):
                    compromised_anchors.append(anchor)
            elif cert.key == signer.key:
                earlier = issued < anchor.compromisedSince and self.recorded_before(anchor.compromisedSince)
                yield (NOTE, 8, "signer-ended-later") if earlier else (UNKNOWN, 8, "signer-unconfirmed")

        if not compromised_anchors:
            return

        since = min(anchor.compromisedSince for anchor in compromised_anchors)
        last_trusted = min(anchor.lastTrustedIndex for anchor in compromised_anchors)
        if issued >= since:
            yield FAILED, 4, "signer-revoked"
        elif any(event.place[0] <= last_trusted and event.recorded < since for event in self.issuances()):
            yield NOTE, 4, "signer-ended-later"
        else:
            yield UNKNOWN, 4, "signer-unconfirmed"

    def grant(self):
        """Checks that the anchor is permitted to issue this credential (V9)."""
        claims, anchor = self.claims, self.anchor
        may_issue = "issuer" in anchor.roles and claims.type in anchor.credentialTypes
        if not may_issue or claims.format not in anchor.formats:
            yield UNKNOWN, 5, "enrolment-incomplete"

        if not may_issue and self.type_is_complete():
            yield FAILED, 5, "improperly-issued"

        if claims.authority != anchor.authority:
            is_other_authority = self.anchors_of(claims.authority) or is_credit_code(claims.authority)
            yield (FAILED, 5, "improperly-issued") if is_other_authority else (NOTE, 5, "note")

        if (issuer := status.issuer_in(claims.identifier)) != anchor.authority and self.anchors_of(issuer):
            yield FAILED, 5, "improperly-issued"

        if self.path[0].algorithm not in self.province.entry.algorithms:
            yield UNKNOWN, 5, "algorithm-not-accepted"

    def dates(self):
        """Checks the period of validity (V10). HT1 has no rules for step 6, and expiry under L9 is
        checked together with the status.
        """
        claims = self.claims
        if self.clock_in_doubt:
            yield UNKNOWN, 7, "clock-in-doubt"
            return

        if self.valid_at > claims.end:
            yield FAILED, 7, "expired"

        if claims.presentation_end and self.valid_at > claims.presentation_end:
            yield FAILED, 7, "presentation-expired"

        if self.valid_at + self.skew < claims.start:
            yield FAILED, 7, "not-yet-valid"

        if claims.has_unreadable_date:
            yield UNKNOWN, 7, "content-unconfirmed"

    def freshness(self, accept_stale):
        """Checks that the province's data is fresh and that the clock is plausible (V15)."""
        freshness = self.province.freshness if self.province else "unavailable"
        if self.clock_in_doubt:
            yield UNKNOWN, 9, "clock-in-doubt"
        elif freshness == "stale":
            yield (NOTE, 9, "stale-accepted") if accept_stale else (UNKNOWN, 9, self.province.stale_cause)
        elif freshness != "fresh":
            yield UNKNOWN, 9, "data-past-grace" if freshness == "expired" else "verifier-not-ready"
