"""Certificates (C1 to C5; RFC 5280)."""

import re
from datetime import datetime
from functools import cache, partial

import rsa_ecdsa
import sm2
from cbor_der import der, parse_der
from encoding import Refused, require, sm3

BOOLEAN, INTEGER, BITS, OCTETS, OID, UTF8, SEQUENCE, SET = 1, 2, 3, 4, 6, 12, 0x30, 0x31
CODECS = {
    12: "utf-8",
    18: "utf-8",
    19: "utf-8",
    20: "utf-8",
    22: "utf-8",
    26: "utf-8",
    28: "utf-32-be",
    30: "utf-16-be",
}
# 1.2.156.10197.1.501
SM2_WITH_SM3 = {der(SEQUENCE, bytes.fromhex("06082a811ccf55018375") + null) for null in (b"", b"\5\0")}
RSA, EC = "1.2.840.113549.1.1.1", "1.2.840.10045.2.1"
KEY_USAGE, BASIC_CONSTRAINTS, NAME_CONSTRAINTS, EXTENDED_KEY_USAGE = "2.5.29.15", "2.5.29.19", "2.5.29.30", "2.5.29.37"
ORGANIZATION_CODE, DISTRIBUTION_POINTS = "1.2.156.10260.4.1.4", "2.5.29.31"
MAY_BE_CRITICAL = {
    KEY_USAGE,
    BASIC_CONSTRAINTS,
    EXTENDED_KEY_USAGE,
    ORGANIZATION_CODE,
    "2.5.29.14",
    "2.5.29.35",
    "2.5.29.17",
    "2.5.29.32",
}
DIGITAL_SIGNATURE, NON_REPUDIATION, KEY_CERT_SIGN = 0x80, 0x40, 0x04


def content(element, tag):
    require(element.tag == tag, "C1: unexpected element")
    return element.content


def children(element, tag=SEQUENCE):
    return parse_der(content(element, tag))


def parse_single(data):
    elements = parse_der(data)
    require(len(elements) == 1, "C1: expected exactly one element")
    return elements[0]


def _oid(element):
    arcs, arc = [], 0
    for byte in content(element, OID):
        require(arc or byte != 0x80, "C1: invalid object identifier")
        arc = arc << 7 | byte & 127
        if byte < 128:
            arcs, arc = arcs + [arc], 0

    require(arcs and not arc, "C1: invalid object identifier")
    first = min(arcs[0] // 40, 2)
    return ".".join(map(str, [first, arcs[0] - 40 * first, *arcs[1:]]))


def _time(element):
    value = element.content.decode("ascii")
    if element.tag == 0x17:
        value = ("20" if value < "50" else "19") + value

    require(element.tag in (0x17, 0x18) and re.fullmatch(r"\d{14}Z", value), "C1: invalid time")
    return int(datetime.fromisoformat(f"{value[:8]}T{value[8:]}").timestamp())


def _as_utf8(element):
    """Converts a string to UTF-8, or returns None if it is not a valid string (C2, step 1)."""
    try:
        return element.content.decode(CODECS[element.tag]).encode()
    except (KeyError, UnicodeError):
        return None


def canonical_name(name):
    """Returns the canonical form of a name (C2). On bytes, lower() and split() affect only ASCII."""
    rdns = []
    for rdn in children(parse_single(name)):
        attributes = []
        for attribute in children(rdn, SET):
            parts = children(attribute)
            require(len(parts) == 2 and parts[0].tag == OID, "C2: invalid attribute")
            value = _as_utf8(parts[1])
            value = parts[1].raw if value is None else der(UTF8, b" ".join(value.lower().split()))
            attributes.append(der(SEQUENCE, parts[0].raw + value))

        if attributes:
            rdns.append(der(SET, b"".join(sorted(attributes))))

    return der(SEQUENCE, b"".join(rdns))


def _verifier(key):
    """Returns the name of the key's algorithm (T7), and a function that verifies (algorithm,
    message, signature) with the key (C1).
    """
    if sm2.point_of(key.raw):
        return "SM2", lambda algorithm, *signed: algorithm in SM2_WITH_SM3 and sm2.verify_der(key.raw, *signed)

    identifier, bits = children(key)
    (name, *parameters), data = children(identifier), content(bits, BITS)[1:]
    if _oid(name) == RSA:
        modulus, exponent = (int.from_bytes(content(e, INTEGER), signed=True) for e in children(parse_single(data)))
        if modulus > 0 and modulus.bit_length() in range(2048, 8193, 2) and exponent in range(65537, 2**31, 2):
            return "RS256", cache(partial(rsa_ecdsa.verify_rsa, modulus, exponent))

    curve = _oid(name) == EC and parameters and parameters[0].tag == OID and rsa_ecdsa.CURVES.get(_oid(parameters[0]))
    if curve and curve.point(data):
        return None, cache(partial(rsa_ecdsa.verify_ecdsa, curve, curve.point(data)))

    return None, lambda *_: False


class Certificate:
    def __init__(self, data):
        require(len(data) <= 64 << 10, "C1: certificate is too large")
        tbs, algorithm, signature = children(parse_single(data))
        fields = children(tbs)
        version = content(parse_single(fields.pop(0).content), INTEGER) if fields[0].tag == 0xA0 else b"\0"
        serial, inner_algorithm, issuer, validity, subject, key, *rest = fields
        tags = [element.tag for element in rest]
        require(
            version in (b"\0", b"\1", b"\2") and content(serial, INTEGER) and inner_algorithm == algorithm,
            "C1: invalid version, serial number or algorithm",
        )
        require(
            tags == [tag for tag in (0x81, 0x82, 0xA3) if tag in tags] and (0xA3 not in tags or version == b"\2"),
            "C1: unexpected optional field",
        )
        self.der, self.signed, self.serial, self.key, self.key_id = data, tbs.raw, serial, key.raw, sm3(key.raw)
        self.signature_algorithm, self.signature = algorithm.raw, content(signature, BITS)
        self.issuer, self.subject, self.subject_digest = (
            canonical_name(issuer.raw),
            canonical_name(subject.raw),
            sm3(subject.raw),
        )
        self.not_before, self.not_after = map(_time, children(validity))
        self._read_extensions(children(parse_single(rest[-1].content)) if 0xA3 in tags else [])
        self.algorithm, self.verifies = _verifier(key)

    def _read_extensions(self, extensions):
        values, self.allowed_in_path = {}, True
        for extension in extensions:
            name, *critical, value = children(extension)
            name = _oid(name)
            require(
                name not in values and len(critical) < 2 and len(values) < 64,
                "C1: duplicate, malformed or too many extensions",
            )
            values[name] = content(value, OCTETS)
            if (
                name == NAME_CONSTRAINTS
                or critical
                and any(content(critical[0], BOOLEAN))
                and name not in MAY_BE_CRITICAL
            ):
                self.allowed_in_path = False  # C5

        constraints = children(parse_single(values.get(BASIC_CONSTRAINTS, b"\x30\0")))
        self.is_ca = any(e.tag == BOOLEAN and any(e.content) for e in constraints)
        self.path_length = next((int.from_bytes(e.content, signed=True) for e in constraints if e.tag == INTEGER), None)
        self.names_crl = DISTRIBUTION_POINTS in values
        self.key_usage = self.purposes = self.organization_code = None
        if KEY_USAGE in values:
            self.key_usage = int.from_bytes(content(parse_single(values[KEY_USAGE]), BITS)[1:2])

        if EXTENDED_KEY_USAGE in values:
            self.purposes = set(map(_oid, children(parse_single(values[EXTENDED_KEY_USAGE]))))

        if ORGANIZATION_CODE in values:
            self.organization_code = (_as_utf8(parse_single(values[ORGANIZATION_CODE])) or b"").decode()

    def allows_usage(self, usages):
        return self.key_usage is None or bool(self.key_usage & usages)

    def issued_by(self, issuer):
        """Reports whether `issuer` issued this certificate (C3, and C4 except for the path length)."""
        return (
            self.issuer == issuer.subject != der(SEQUENCE, b"")
            and issuer.is_ca
            and issuer.allows_usage(KEY_CERT_SIGN)
            and self.signature[:1] == b"\0"
            and issuer.verifies(self.signature_algorithm, self.signed, self.signature[1:])
        )


@cache
def certificate(data):
    """Parses a certificate (C1). Results are cached, so certificates can be compared by identity."""
    try:
        return Certificate(data)
    except (ValueError, IndexError) as error:
        raise Refused("malformed", "C1: malformed certificate") from error


def certificate_or_none(data):
    try:
        return certificate(data)
    except Refused:
        return None


def meets_constraints(path):
    """Checks the length (C3), path length constraints (C4) and extensions (C5) of a path."""
    return len(path) <= 6 and all(
        c.allowed_in_path
        and (
            i == 0 or c.path_length is None or c.path_length >= sum(b.is_ca and b.issuer != b.subject for b in path[:i])
        )
        for i, c in enumerate(path)
    )


def paths(prefix, intermediates, roots):
    """Yields every path that extends `prefix` through `intermediates` to one of `roots` (C3)."""
    if not meets_constraints(prefix):
        return

    if prefix[-1] in roots:
        yield prefix
        return

    for issuer in dict.fromkeys([*roots, *intermediates]):
        if issuer not in prefix and prefix[-1].issued_by(issuer):
            yield from paths([*prefix, issuer], intermediates, roots)
