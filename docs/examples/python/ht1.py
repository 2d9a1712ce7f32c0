"""Parses HT1 codes (docs/formats/qrcode.md), which is step 1 of a verification. The code of a
refusal is used as the reason in the verdict.
"""

import re
import zlib
from datetime import datetime

from cbor_der import parse_cbor
from certificates import certificate_or_none
from encoding import (
    MAX_TIME,
    Refused,
    constrained,
    anchor_id,
    array,
    bstr,
    distinct,
    matching,
    require,
    number,
    one_of,
    province,
    record,
    row,
    tstr,
)
from signatures import Sign1

BASE45 = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"
IDENTIFIER = "证照标识", "电子证照标识", "certificateidentifier", "certidentifier", "zzbs"
START = "证照有效期起始日期 有效期起始日期 有效期自 有效期起 有效起始日期 certificateeffectivedate zzyxqqsrq ksyxq".split()
END = "证照有效期截止日期 有效期截止日期 有效期至 有效期止 有效截止日期 有效期限至 certificateexpiringdate zzyxqjzrq jzyxq".split()
PLACEHOLDER = re.compile(r"[\s/／_＿\-\u2010-\u2015－]*|无|空|暂无|null|\(null\)|nil|none|n/a|undefined", re.IGNORECASE)
NO_DATE = re.compile(r"长期|9999-\d\d-\d\d|0000-00-00|(0001|1753|1900|1970)-01-01|(1899|1969)-12-3[01]")
CONTROLS = r"\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069"
TIME, CODE = number(1, MAX_TIME), matching("[!-~]{1,64}")
FIELDS = constrained(
    array(row(tstr(1, 64, CONTROLS), tstr(1, 256, CONTROLS)), 0, 16),
    lambda fields: distinct(n for n, _ in fields),
    "unique names",
)
CLAIMS = record(
    {
        (1, "province"): province,
        (4, "exp?"): TIME,
        (5, "nbf?"): TIME,
        (6, "issued"): TIME,
        (-70001, "private"): row(
            one_of(1), one_of(0, 1), anchor_id, CODE, CODE, constrained(bstr(16, 16), any, "a handle"), FIELDS
        ),
    }
)


def _base45(text):
    """Decodes base45 (RFC 9285)."""
    require(len(text) % 3 != 1 and all(c in BASE45 for c in text), "invalid base45", "scan-incomplete")
    data = bytearray()
    for offset in range(0, len(text), 3):
        group = text[offset : offset + 3]
        value = sum(BASE45.index(c) * 45**i for i, c in enumerate(group))
        require(value < 256 ** (len(group) - 1), "invalid base45", "scan-incomplete")
        data += value.to_bytes(len(group) - 1)

    return bytes(data)


def _inflate(data):
    """Decompresses a zlib stream (RFC 1950)."""
    stream = zlib.decompressobj()
    try:
        result = stream.decompress(data, 16384 + 1)
    except zlib.error as error:
        raise Refused("scan-incomplete", "invalid zlib stream") from error

    require(len(result) <= 16384, "the decompressed data is too large", "too-large")
    require(stream.eof and not stream.unused_data, "zlib: expected exactly one stream", "scan-incomplete")
    require(data[2] & 7 != 1 or data[2] == 1, "zlib: invalid padding in a single stored block", "scan-incomplete")
    return result


def _x5chain(value):
    """Parses the embedded certificates. An unreadable certificate becomes None (V4)."""
    return [
        certificate_or_none(data)
        for data in (array(bstr(1, 2048), 2, 3)(value) if type(value) is list else [bstr(1, 2048)(value)])
    ]


def _start_of_day(value):
    """Returns the start of a date in China Standard Time, or None if the date is invalid."""
    try:
        return (
            int(datetime.fromisoformat(value + "T00:00:00+08:00").timestamp())
            if re.fullmatch(r"\d{4}-\d\d-\d\d", value)
            else None
        )
    except ValueError:
        return None


def _parse_claims(message):
    signed = Sign1(message, "application/vnd.hutong.qr+cwt", {(4, "kid"): bstr(8, 8), (33, "x5chain?"): _x5chain})
    c = CLAIMS(parse_cbor(signed.payload))
    _, presentation, c.anchor, c.type, c.authority, c.handle, fields = c.private
    require(c.exp is None or c.exp > max(c.issued, c.nbf or 0), "exp must be later than the issue time and nbf")
    require(not presentation or c.exp and c.exp - c.issued <= 86400, "a presentation must expire within 24 hours")

    def values_of(names):
        return {
            value.strip()
            for name, value in fields
            if re.sub("[ \u3000:：_-]", "", name).encode().lower().decode() in names
            and not PLACEHOLDER.fullmatch(value.strip())
        }

    def days_of(names):
        return [_start_of_day(value) for value in values_of(names) if not NO_DATE.fullmatch(value)]

    require(len(values_of(IDENTIFIER)) < 2, "more than one identifier")
    c.format, c.signed, c.kid, c.embedded_certs = "HT1", signed, signed.header.kid, signed.header.x5chain or []
    c.identifier = min(values_of(IDENTIFIER), default=None)
    c.presentation_end, exp = (c.exp, None) if presentation else (None, c.exp)
    starts, ends = days_of(START), days_of(END)
    c.has_unreadable_date = None in starts and not c.nbf or None in ends and not exp
    c.start = max([c.issued, c.nbf or 0, *(day for day in starts if day is not None)])
    c.end = min([exp or MAX_TIME, *(day + 86399 for day in ends if day is not None)])
    return c


def read(text):
    """Parses a code, given as bytes, and returns its claims."""
    require(len(text) <= 8192, "the text is too long", "too-large")
    require(text.startswith(b"HT1:"), "missing HT1: prefix", "not-a-credential")
    message = _inflate(_base45(text[4:]))
    try:
        return _parse_claims(message)
    except Refused as error:
        raise Refused("unreadable", str(error)) from error
