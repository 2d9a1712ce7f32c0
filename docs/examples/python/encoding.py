"""JSON parsing and validators (J1 to J8). A validator is a function that checks a decoded value and
returns it ready for use.
"""

import base64
import hashlib
import ipaddress
import json
import re
from datetime import datetime
from types import SimpleNamespace

MAX_NUMBER = 2**53 - 1
MAX_TIME = 253402300799  # 9999-12-31T23:59:59Z


class Refused(Exception):
    """Raised when an input breaks a rule. `code` is the refusal code from the specification."""

    def __init__(self, code, detail):
        super().__init__(f"{code}: {detail}")
        self.code = code


def require(condition, detail, code="malformed"):
    if not condition:
        raise Refused(code, detail)


def sm3(data):
    return hashlib.new("sm3", data).digest()


def distinct(values):
    values = list(values)
    return len(set(values)) == len(values)


def is_increasing(values):
    values = list(values)
    return all(a < b for a, b in zip(values, values[1:]))


def parse_json(data):
    """Parses JSON (J1) and rejects duplicate members (J2). A number that contains anything but
    digits becomes a float, which no validator accepts (J3).
    """

    def members(pairs):
        require(distinct(name for name, _ in pairs), "J2: duplicate member")
        return dict(pairs)

    def walk(value, level):
        if isinstance(value, str):
            value.encode()  # fails on half of a surrogate pair
        elif isinstance(value, (list, dict)):
            require(level <= 32, "J1: nested too deeply")
            for inner in [*value, *value.values()] if isinstance(value, dict) else value:
                walk(inner, level + 1)

    try:
        value = json.loads(
            data.decode(),
            object_pairs_hook=members,
            parse_constant=lambda _: require(False, "J1: invalid JSON"),
            parse_int=lambda digits: int(digits) if digits.isdigit() else float(digits),
        )
        walk(value, 1)
    except (ValueError, RecursionError) as error:
        raise Refused("malformed", "J1: invalid JSON") from error

    return value


def validator(test, name):
    def check(value):
        require(test(value), f"J3: expected {name}")
        return value

    return check


def number(low=0, high=MAX_NUMBER):
    return validator(lambda value: type(value) is int and low <= value <= high, f"a number from {low} to {high}")


def matching(expression):
    compiled = re.compile(expression, re.ASCII | re.DOTALL)
    return validator(lambda value: type(value) is str and compiled.fullmatch(value), expression)


def one_of(*allowed):
    return validator(lambda value: any(type(value) is type(a) and value == a for a in allowed), f"one of {allowed}")


def constrained(first, test, name):
    """Returns a validator that applies `first` and requires its result to pass `test`."""
    return lambda value: validator(test, name)(first(value))


def array(element, low=0, high=MAX_NUMBER):
    sized = validator(lambda value: type(value) is list and low <= len(value) <= high, f"{low} to {high} elements")
    return lambda value: [element(inner) for inner in sized(value)]


def unique(element, low=0, high=MAX_NUMBER, by=lambda value: value):
    """Returns a validator for an array without duplicates (N1, T1)."""
    return constrained(array(element, low, high), lambda values: distinct(map(by, values)), "no duplicates")


def row(*elements):
    """Returns a validator for a fixed-length array, given a validator for each position."""
    sized = array(lambda value: value, len(elements), len(elements))
    return lambda value: tuple(element(inner) for element, inner in zip(elements, sized(value)))


def record(table):
    """Returns a validator for an object or map (J2, J6). The keys of `table` are `name`, `name?`
    for an optional member, or (label, name) for CBOR. An absent member becomes None.
    """
    fields = [(*(key if type(key) is tuple else (key.rstrip("?"), key)), check) for key, check in table.items()]
    labels = {label for label, _, _ in fields}

    def check_record(value):
        require(type(value) is dict and value.keys() <= labels, "J2: expected an object without unknown members")
        result = {}
        for label, name, check in fields:
            require(label in value or name.endswith("?"), f"J2: {name} is missing")
            result[name.rstrip("?")] = check(value[label]) if label in value else None

        return SimpleNamespace(**result)

    return check_record


def versioned(table, label="formatVersion"):
    """Returns a validator that checks the format version before any other member (J7)."""
    check = record({(label, "formatVersion"): one_of(1), **table})

    def check_document(value):
        version = value.get(label) if type(value) is dict else None
        require(not (type(version) is int and version > 1), "J7", "unsupported-version")
        return check(value)

    return check_document


def bstr(low=0, high=MAX_NUMBER):
    return validator(lambda value: type(value) is bytes and low <= len(value) <= high, f"{low} to {high} bytes")


def tstr(low, high, forbidden):
    """Returns a validator for CBOR text of `low` to `high` bytes without `forbidden` characters."""
    return constrained(
        matching(f"[^{forbidden}]*"), lambda value: low <= len(value.encode()) <= high, f"{low} to {high} bytes of text"
    )


def binary(low=0, high=MAX_NUMBER):
    """Returns a validator for bytes in canonical base64 (J3)."""

    def check(value):
        try:
            data = base64.b64decode(string(value), validate=True)
        except ValueError as error:
            raise Refused("malformed", "J3: invalid base64") from error

        require(base64.b64encode(data).decode() == value, "J3: non-canonical base64")
        return bstr(low, high)(data)

    return check


def any_time(value):
    """Parses a time in the year 1 or later, and returns it as seconds since 1970."""
    try:
        return int(datetime.fromisoformat(matching(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ")(value)).timestamp())
    except ValueError as error:
        raise Refused("malformed", "J3: invalid time") from error


def digest(value):
    return bytes.fromhex(_hex_digest(value))


time = constrained(any_time, lambda seconds: seconds > 0, "a time after 1970")
string = matching(".*")
any_object = validator(lambda value: type(value) is dict, "an object")
province = matching(r"[1-9]\d0000")
anchor_id = matching(r"[a-z0-9.-]{1,64}")
_hex_digest = matching("(?!0{64})[0-9a-f]{64}")
_TYPE_CHARACTER = r'(?:(?!["\\*])[!-~])'
credential_type = matching(_TYPE_CHARACTER + "{1,128}")
pattern = matching(rf"{_TYPE_CHARACTER}{{1,128}}|{_TYPE_CHARACTER}{{0,128}}\*")


def matches(patterns, value):
    return any(value.startswith(p[:-1]) if p.endswith("*") else value == p for p in patterns or ())


_NOT_DISPLAYED = re.sub(
    r"[0-9A-F]+",
    lambda point: rf"\U{point[0]:0>8}",
    """
    0000-001F 007F-00A0 00AD 034F 0600-0605 061C 06DD 070F 0890-0891 08E2 115F-1160 1680 17B4-17B5 180E
    2000-200F 2028-202F 205F-206F 2800 3164 D800-F8FF FDD0-FDEF FEFF FFA0 FFF0-FFFF 110BD 110CD 13430-1343F
    1BCA0-1BCA3 1D173-1D17A 1FFFE-1FFFF 2FFFE-2FFFF 3FFFE-E00FF E01F0-10FFFF""",
).split()


def display_text(limit):
    """Returns a validator for text that is safe to display (J4)."""
    return matching(rf"(?![ \u3000])[^{''.join(_NOT_DISPLAYED)}]{{1,{limit}}}(?<![ \u3000])")


text, reason = display_text(128), display_text(256)


def _is_host(host):
    labels = host.split(".")
    try:
        if host.startswith("["):
            ipaddress.IPv6Address(host[1:-1])
        elif labels[-1].isdigit():
            ipaddress.IPv4Address(host)
        else:
            return len(host) <= 253 and all(re.fullmatch("(?!-).{1,63}(?<!-)", label) for label in labels)
    except ValueError:
        return False

    return True


def address(scheme="https", path=True, limit=512):
    """Returns a validator for a URL (J5)."""
    rest = r"(?:[/?](?:[\w/?:@!$&'()*+,;=.~-]|%[0-9A-Fa-f]{2})*)?" if path else ""
    compiled = re.compile(scheme + r"://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\])(?::(0|[1-9]\d{0,4}))?" + rest, re.ASCII)

    def is_address(value):
        found = len(value) <= limit and compiled.fullmatch(value)
        return found and _is_host(found[1]) and int(found[2] or 0) <= 65535

    return constrained(string, is_address, "an address")


peer = record(
    {"id": matching("[A-Za-z0-9]{1,128}"), "addrs": array(matching("(?!.*/(?:p2p|ipfs)/)/[!-~]{1,255}"), 0, 16)}
)


def extensions(content):
    """Returns a validator for extensions (J8). `content` is `binary` in JSON and `bstr` in CBOR."""

    def check(value):
        array(matching("[a-z0-9.-]{1,64}"), 1, 8)(list(any_object(value)))
        return {name: content(1, 512)(data) for name, data in value.items()}

    return check
