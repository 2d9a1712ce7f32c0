"""What a reader's stored data means at one moment: anchors (T5 to T8), subject keys (L11) and
freshness (F1 to F5).
"""

from collections import Counter
from functools import cached_property

from certificates import paths, certificate_or_none
from documents import home_of
from encoding import matches
from statuslog import Log, handle_of


def certificate_of(anchor):
    return certificate_or_none(anchor.certificate)


def provinces(reader, now):
    """Returns a view of each province in the national list, or none if the reader is not ready
    (F4).
    """
    return (
        {code: Province(reader, entry, now) for code, entry in reader.national.entries.items()} if reader.ready else {}
    )


def _many_provinces_are_ahead(reader):
    """Reports whether enough provinces refer to a newer national list to make this one stale (F3).
    This reader does not belong to any province.
    """
    admitted = [
        (entry, reader.provinces[entry.code]) for entry in reader.national.provinces if entry.status == "admitted"
    ]
    named = [stored.head.nationalList for entry, stored in admitted if stored.head_of(entry) and not stored.equivocated]
    votes = Counter((n.sequence, n.digest) for n in named if n.sequence > reader.national.sequence)
    return any(count >= 2 and 3 * count > len(admitted) for count in votes.values())


class Province:
    def __init__(self, reader, entry, now):
        self.reader, self.national, self.entry, self.now = reader, reader.national, entry, now
        self.stored = stored = reader.provinces[entry.code]
        self.clocks = entry.clocks or self.national.policy.clocks
        # T5
        self.trust = (
            stored.trust
            if stored.head and stored.trust.envelope.meets_threshold(entry.listThreshold, entry.listKeys)
            else None
        )
        self.anchors = {anchor.id: anchor for anchor in self.trust.anchors} if self.trust else {}
        self.head = stored.head_of(entry)
        self.available = bool(self.trust and self.head)  # F1

    @cached_property
    def log(self):
        return Log(self.stored.leaves, self.trust, self.stored.removed) if self.available else None

    @cached_property
    def cas(self):
        """T8: the certificates that a path may use."""
        return [
            c
            for c in map(certificate_of, self.anchors.values())
            if c and c.is_ca and c.algorithm in self.entry.algorithms
        ]

    @cached_property
    def path_cas(self):
        """V5: the CAs in the first paths (T8) of the anchors that count."""
        first_paths = [
            min(paths([certificate_of(anchor)], self.cas, self.roots_for(anchor)), key=len)
            for anchor in self.anchors.values()
            if not self.rejection(anchor)
        ]
        return [cert for path in first_paths for cert in path if cert.is_ca]

    def roots_for(self, anchor):
        """T8: the certificates at which the paths of an anchor end."""
        return [certificate_of(anchor)] if anchor.single else self.national.roots

    def rejection(self, anchor):
        """T6 to T8: the code with which an anchor is rejected, or None if it counts."""
        cert, entry = certificate_of(anchor), self.entry
        if not cert:
            return "malformed"

        if not cert.is_ca and (anchor.subjects or "ca" in anchor.roles):
            return "contradiction"

        if cert.is_ca and anchor.single:
            return "contradiction"

        if anchor.single and not entry.singleSigners:
            return "over-claim"

        foreign = home_of(anchor.authority) not in (None, entry.code) and not matches(
            entry.authorities, anchor.authority
        )
        if (
            cert.algorithm not in entry.algorithms
            or not all(matches(entry.types, t) for t in anchor.credentialTypes)
            or "issuer" in anchor.roles
            and foreign
        ):
            return "over-claim"

        return None if any(paths([cert], self.cas, self.roots_for(anchor))) else "not-chained"

    def lists(self, anchor):
        """V3: whether an anchor makes its authority listed."""
        return "ca" not in anchor.roles and not self.rejection(anchor)

    @property
    def is_key_missing(self):
        """Reports whether the reader is missing one of the province's subject keys (L11)."""
        named = set(self.trust.subject_keys)
        return not self.stored.subject_keys <= named <= self.reader.subject_keys.keys()

    def handles(self, identifier):
        """Returns the identifier's handle under each subject key, or [] if a key is missing (L11)."""
        return (
            []
            if self.is_key_missing
            else [handle_of(self.reader.subject_keys[digest], identifier) for digest in self.trust.subject_keys]
        )

    @cached_property
    def _deadlines(self):
        """Returns (last fresh second, grace period) for the national list, and also for the trust
        list and the head unless the head is the province's last (F2).
        """
        deadlines, last = [(self.national.nextUpdate, self.national.policy.clocks.grace)], self.entry.lastHead
        if not last or self.head.sequence < last.sequence:
            deadlines += [
                (self.trust.nextUpdate, self.clocks.grace),
                (self.head.issued + self.clocks.maxHeadAge, self.clocks.grace),
            ]

        return deadlines

    @cached_property
    def stale_cause(self):
        """F2, F3: the code of the first cause (V15) for which the data is not fresh, or None."""
        passed = [self.now > end for end, _ in self._deadlines]
        is_ahead = self.entry.status == "admitted" and self.head.nationalList.sequence > self.national.sequence
        causes = (
            (passed[0], "verifier-not-ready"),
            (self.reader.contested, "equivocation"),
            (_many_provinces_are_ahead(self.reader), "verifier-not-ready"),
            (any(passed[1:]), "stale-data"),
            (self.stored.equivocated, "equivocation"),
            (is_ahead, "verifier-not-ready"),
        )
        return next((code for applies, code in causes if applies), None)

    @property
    def freshness(self):
        if not self.available:
            return "unavailable"

        if any(self.now > end + grace for end, grace in self._deadlines):
            return "expired"

        return "stale" if self.stale_cause else "fresh"

    @property
    def standing(self):
        """Returns the province's standing, which combines its status and its freshness (F3)."""
        if self.entry.status != "admitted":
            return self.entry.status

        return "equivocating" if self.stored.equivocated else self.freshness

    def heartbeat(self, authority):
        """Returns whether the authority is overdue, its first heartbeat if it is on time, and its latest
        heartbeat if it is overdue (F5). A time that is not known is None.
        """
        authorities = sorted(self.trust.intervals, key=str.encode)
        if authority not in authorities:
            return False, None, None

        runs = [(on_time, time) for count, on_time, time in self.head.runs for _ in range(count)]
        if len(runs) != len(authorities):
            return True, None, None

        on_time, time = runs[authorities.index(authority)]
        if not on_time:
            return True, None, time

        since = self.trust.covered_since[authority]
        return False, max(since, time or since), None
