"""The members of lists whose forms are specified on pages of their own (N1, T1): the catalogue, the
counter's fields, code patterns and CRL addresses.
"""

import re
from urllib.parse import unquote_to_bytes

from encoding import (
    MAX_NUMBER,
    address,
    array,
    constrained,
    credential_type,
    display_text,
    is_increasing,
    matching,
    number,
    one_of,
    record,
    require,
    string,
    text,
    unique,
)
from ht1 import IDENTIFIER

NATIONWIDE_KINDS = "出生医学证明 户口簿 身份证 社会保障卡 学历学位证 职业资格证 驾驶证 结（离）婚证 不动产权证书 不动产登记证明".split()


def _sorted_by(key, element, high):
    return constrained(array(element, 1, high), lambda values: is_increasing(map(key, values)), "ascending order")


def _text_of_bytes(limit):
    return constrained(display_text(limit), lambda value: len(value.encode()) <= limit, f"at most {limit} bytes")


def _catalogue_texts_fit(entries):
    texts = "".join(e.code + e.nameZh + (e.nameEn or "") + e.definedBy for e in entries)
    return len(texts.encode()) <= 393216 and not re.search("[<>]", texts)


CATALOGUE_ENTRY = record(
    {
        "code": credential_type,
        "nameZh": display_text(64),
        "nameEn?": text,
        "definedBy": text,
        "sensitive?": one_of(True),
        "nationwide?": one_of(*NATIONWIDE_KINDS),
    }
)
# documents.check_version limits the number of entries.
CATALOGUE = constrained(_sorted_by(lambda e: e.code, CATALOGUE_ENTRY, MAX_NUMBER), _catalogue_texts_fit, "a catalogue")

FIELD_NAME = constrained(
    _text_of_bytes(96),
    lambda name: re.sub("[ \u3000:：_-]", "", name).lower() not in IDENTIFIER,
    "a field other than the identifier",
)
FIELD_NAMES = unique(FIELD_NAME, 1, 6, by=lambda name: name.encode().lower())
COUNTER = _sorted_by(lambda e: e.type, record({"type": credential_type, "fields": FIELD_NAMES}), 4096)


def _is_distinctive(start):
    return not re.fullmatch("[0-9]*", start)


def _is_start(start):
    return not _is_distinctive(start) or (
        len(start) >= 4
        and "HT1:" not in start.upper()
        and start[0] not in '{["'
        and not any(scheme.startswith(start.lower()) for scheme in ("http://", "https://"))
        and ("://" not in start or re.match("[a-z]+://[a-z0-9.:-]+/", start))
    )


GRANT = {"start": constrained(matching("[!-~]{0,128}"), _is_start, "a start"), "kind": one_of("live", "printed")}
PATTERN_MEMBERS = record(
    {
        "id": matching("[a-z0-9.-]{1,32}"),
        "name": _text_of_bytes(128),
        "minLength": number(),
        "maxLength": number(),
        "alphabet": one_of("digits", "hex", "alphanumeric", "base64", "ascii", "text", "bytes"),
        "end?": matching("[!-~]{1,16}"),
        **GRANT,
    }
)


def _code_pattern(value):
    p = PATTERN_MEMBERS(value)
    shortest, longest = max(6, len(p.start + (p.end or "")) + 1), 4096 if p.start else 256
    require(shortest <= p.minLength <= p.maxLength <= longest, "invalid lengths of a code", "contradiction")
    require(p.alphabet != "bytes" or _is_distinctive(p.start), "bytes needs a distinctive start", "contradiction")
    return p


CODE_STARTS = _sorted_by(lambda grant: grant.start, record(GRANT), 32)
CODES = _sorted_by(lambda pattern: pattern.id, _code_pattern, 32)
OUTSIDE_CODES = _sorted_by(lambda e: e.pattern.id, record({"pattern": _code_pattern, "app": _text_of_bytes(128)}), 32)

DN_PART = r' *[A-Za-z0-9.-]+ *=(?:\\.|"[^"]*"|[^,\\"])*'


def _crl_address(value):
    require(len(string(value).encode()) <= 512, "T1: a CRL address is too long")
    found = re.fullmatch(r"([^/]*//[^/?]*)/?([^?]*).*", display_text(512)(value.strip(" ")))
    require(found, "T1: invalid CRL address")
    server, path = address("(?i:ldap|https?)", path=False)(found[1]), unquote_to_bytes(found[2])
    if server.lower().startswith("ldap") and path:
        try:
            name = path.decode()
        except UnicodeError:
            name = path.decode("gb18030", "replace")

        matching(f"{DN_PART}(?:,{DN_PART})*")(name)

    return value


CRL_ADDRESSES = unique(_crl_address, 1, 8)
