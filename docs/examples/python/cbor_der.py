"""The binary encodings: deterministic CBOR (J6) and DER."""

from collections import namedtuple

from encoding import Refused, need

Element = namedtuple("Element", "tag content raw")
Tag = namedtuple("Tag", "number value")
Simple = namedtuple("Simple", "encoding")  # a float, null or the like, which no form accepts


def cbor_head(major, argument):
    if argument < 24:
        return bytes([major << 5 | argument])

    info = next(i for i in range(4) if argument < 1 << (8 << i))
    return bytes([major << 5 | 24 + info]) + argument.to_bytes(1 << info)


def parse_cbor(data):
    """J6: one item in the core deterministic encoding (RFC 8949, section 4.2.1)."""
    at = 0

    def take(count):
        nonlocal at
        at += count
        need(at <= len(data), "J6: truncated")
        return data[at - count : at]

    def item(level):
        start = at
        major, info = divmod(take(1)[0], 32)
        need(info < 28, "J6: indefinite length")
        argument = info if info < 24 else int.from_bytes(take(1 << info - 24))
        if major == 7:
            return info == 21 if info in (20, 21) else Simple(data[start:at])

        need(data[start:at] == cbor_head(major, argument), "J6: not the shortest head")
        if major < 2:
            return -1 - argument if major else argument

        if major < 4:
            return take(argument) if major == 2 else take(argument).decode()

        need(level <= 6, "J6: nesting")
        if major == 4:
            return [item(level + 1) for _ in range(argument)]

        if major == 6:
            return Tag(argument, item(level + 1))

        result, last = {}, b""
        for _ in range(argument):
            start, key = at, item(level + 1)
            need(type(key) in (int, str) and data[start:at] > last, "J6: keys of a map")
            last = data[start:at]
            result[key] = item(level + 1)

        return result

    try:
        value = item(1)
    except UnicodeDecodeError as error:
        raise Refused("malformed", "J6: UTF-8") from error

    need(at == len(data), "J6: trailing bytes")
    return value


def parse_der(data):
    """Splits DER into its elements, one level deep."""
    elements, at = [], 0
    while at < len(data):
        need(at + 2 <= len(data) and data[at] & 31 != 31, "DER: tag")
        start, size = at + 2, data[at + 1]
        if size > 127:
            start, size = start + size - 128, int.from_bytes(data[start : start + size - 128])

        element = Element(data[at], data[start : start + size], data[at : start + size])
        need(start + size <= len(data) and element.raw == der(element.tag, element.content), "DER: length")
        elements.append(element)
        at = start + size

    return elements


def der(tag, content):
    size = len(content).to_bytes((len(content).bit_length() + 7) // 8 or 1)
    return bytes([tag]) + (size if len(content) < 128 else bytes([128 + len(size)]) + size) + content
