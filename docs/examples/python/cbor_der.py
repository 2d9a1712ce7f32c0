"""The binary encodings: deterministic CBOR (J6) and DER."""

from collections import namedtuple

from encoding import Refused, require

Element = namedtuple("Element", "tag content raw")
Tag = namedtuple("Tag", "number value")
Simple = namedtuple("Simple", "encoding")  # a float, null or the like, which no validator accepts


def cbor_head(major, argument):
    if argument < 24:
        return bytes([major << 5 | argument])

    info = next(i for i in range(4) if argument < 1 << (8 << i))
    return bytes([major << 5 | 24 + info]) + argument.to_bytes(1 << info)


def parse_cbor(data):
    """Parses one item in the core deterministic encoding (J6; RFC 8949, section 4.2.1)."""
    offset = 0

    def read(count):
        nonlocal offset
        offset += count
        require(offset <= len(data), "J6: truncated CBOR")
        return data[offset - count : offset]

    def parse_item(level):
        start = offset
        major, info = divmod(read(1)[0], 32)
        require(info < 28, "J6: indefinite lengths are not allowed")
        argument = info if info < 24 else int.from_bytes(read(1 << info - 24))
        if major == 7:
            return info == 21 if info in (20, 21) else Simple(data[start:offset])

        require(data[start:offset] == cbor_head(major, argument), "J6: the head must use the shortest encoding")
        if major < 2:
            return -1 - argument if major else argument

        if major < 4:
            return read(argument) if major == 2 else read(argument).decode()

        require(level <= 6, "J6: nested too deeply")
        if major == 4:
            return [parse_item(level + 1) for _ in range(argument)]

        if major == 6:
            return Tag(argument, parse_item(level + 1))

        result, previous_key = {}, b""
        for _ in range(argument):
            start, key = offset, parse_item(level + 1)
            require(type(key) in (int, str) and data[start:offset] > previous_key, "J6: invalid or unsorted map key")
            previous_key = data[start:offset]
            result[key] = parse_item(level + 1)

        return result

    try:
        value = parse_item(1)
    except UnicodeDecodeError as error:
        raise Refused("malformed", "J6: invalid UTF-8") from error

    require(offset == len(data), "J6: trailing bytes")
    return value


def parse_der(data):
    """Splits DER into its elements, one level deep."""
    elements, offset = [], 0
    while offset < len(data):
        require(offset + 2 <= len(data) and data[offset] & 31 != 31, "DER: invalid tag")
        start, size = offset + 2, data[offset + 1]
        if size > 127:
            start, size = start + size - 128, int.from_bytes(data[start : start + size - 128])

        element = Element(data[offset], data[start : start + size], data[offset : start + size])
        require(start + size <= len(data) and element.raw == der(element.tag, element.content), "DER: invalid length")
        elements.append(element)
        offset = start + size

    return elements


def der(tag, content):
    size = len(content).to_bytes((len(content).bit_length() + 7) // 8 or 1)
    return bytes([tag]) + (size if len(content) < 128 else bytes([128 + len(size)]) + size) + content
