"""The other signatures on certificates (C1): RSA (RFC 8017) and ECDSA (FIPS 186-5), with SHA-256,
SHA-384 or SHA-512.
"""

import hashlib

from cbor_der import der
from sm2 import Curve, parse_signature

HASHES = {"sha256": 1, "sha384": 2, "sha512": 3}  # the last arcs of their object identifiers
CURVES = {  # P-256, P-384 and P-521
    "1.2.840.10045.3.1.7": Curve(
        p=2**256 - 2**224 + 2**192 + 2**96 - 1,
        b=0x5AC635D8AA3A93E7B3EBBD55769886BC651D06B0CC53B0F63BCE3C3E27D2604B,
        n=0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551,
        x=0x6B17D1F2E12C4247F8BCE6E563A440F277037D812DEB33A0F4A13945D898C296,
        y=0x4FE342E2FE1A7F9B8EE7EB4A7C0F9E162BCE33576B315ECECBB6406837BF51F5,
    ),
    "1.3.132.0.34": Curve(
        p=2**384 - 2**128 - 2**96 + 2**32 - 1,
        b=0xB3312FA7E23EE7E4988E056BE3F82D19181D9C6EFE8141120314088F5013875AC656398D8A2ED19D2A85C8EDD3EC2AEF,
        n=0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFC7634D81F4372DDF581A0DB248B0A77AECEC196ACCC52973,
        x=0xAA87CA22BE8B05378EB1C71EF320AD746E1D3B628BA79B9859F741E082542A385502F25DBF55296C3A545E3872760AB7,
        y=0x3617DE4A96262C6F5D9E98BF9292DC29F8F41DBD289A147CE9DA3113B5F0B8C00A60B1CE1D7E819D7A431D7C90EA0E5F,
    ),
    "1.3.132.0.35": Curve(
        p=2**521 - 1,
        b=int(
            "51953EB9618E1C9A1F929A21A0B68540EEA2DA725B99B315F3B8B489918EF109E1"
            "56193951EC7E937B1652C0BD3BB1BF073573DF883D2C34F1EF451FD46B503F00",
            16,
        ),
        n=int(
            "1FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF"
            "A51868783BF2F966B7FCC0148F709A5D03BB5C9B8899C47AEBB6FB71E91386409",
            16,
        ),
        x=int(
            "C6858E06B70404E9CD9E3ECB662395B4429C648139053FB521F828AF606B4D3DBA"
            "A14B5E77EFE75928FE1DC127A2FFA8DE3348B3C1856A429BF97E7E31C2E5BD66",
            16,
        ),
        y=int(
            "11839296A789A3BC0045C8A5FB42C7D1BD998F54449579B446817AFBD17273E662"
            "C97EE72995EF42640C550B9013FAD0761353C7086A272C24088BE94769FD16650",
            16,
        ),
    ),
}


def _hash_identifier(name, parameters=b"\5\0"):
    return der(0x30, der(6, bytes.fromhex("6086480165030402") + bytes([HASHES[name]])) + parameters)


def _schemes():
    """Each accepted AlgorithmIdentifier in DER, with its scheme and hash. NULL parameters may be
    absent (RFC 4055).
    """
    pkcs1, ecdsa = bytes.fromhex("2a864886f70d0101"), bytes.fromhex("2a8648ce3d0403")
    for name, arc in HASHES.items():
        yield der(0x30, der(6, ecdsa + bytes([1 + arc]))), ("ecdsa", name)
        for null in b"\5\0", b"":
            yield der(0x30, der(6, pkcs1 + bytes([10 + arc])) + null), ("pkcs1", name)
            hashed, salt = _hash_identifier(name, null), der(2, bytes([hashlib.new(name).digest_size]))
            parameters = der(0xA0, hashed) + der(0xA1, der(0x30, der(6, pkcs1 + b"\x08") + hashed)) + der(0xA2, salt)
            yield der(0x30, der(6, pkcs1 + b"\x0a") + der(0x30, parameters)), ("pss", name)


SCHEMES = dict(_schemes())


def verify_ecdsa(curve, point, algorithm, message, signature):
    (scheme, name), (r, s), n = SCHEMES.get(algorithm, (None, None)), parse_signature(signature), curve.n
    if not (scheme == "ecdsa" and 0 < r < n and 0 < s < n):
        return False

    z = int.from_bytes(hashlib.new(name, message).digest()[: curve.size])
    total = curve.combine(z * pow(s, -1, n) % n, r * pow(s, -1, n) % n, point)
    return total is not None and total[0] % n == r


def verify_rsa(modulus, exponent, algorithm, message, signature):
    """Verifies an RSA signature (RFC 8017, sections 8.2.2 and 8.1.2). The modulus has an even
    number of bits, so both encodings have the same length as the modulus.
    """
    (scheme, name), size = SCHEMES.get(algorithm, (None, None)), (modulus.bit_length() + 7) // 8
    if scheme not in ("pkcs1", "pss") or len(signature) != size or int.from_bytes(signature) >= modulus:
        return False

    encoded, hashed = (
        pow(int.from_bytes(signature), exponent, modulus).to_bytes(size),
        hashlib.new(name, message).digest(),
    )
    if scheme == "pkcs1":
        return encoded == b"\0\1" + (b"\0" + der(0x30, _hash_identifier(name) + der(4, hashed))).rjust(
            size - 2, b"\xff"
        )

    masked, seed = encoded[: -len(hashed) - 1], encoded[-len(hashed) - 1 : -1]
    mask = b"".join(hashlib.new(name, seed + i.to_bytes(4)).digest() for i in range(size // len(hashed)))[: len(masked)]
    bits = modulus.bit_length() - 1 - 8 * (len(hashed) + 1)
    one, salt = divmod(int.from_bytes(masked) ^ int.from_bytes(mask) % (1 << bits), 1 << 8 * len(hashed))
    return (
        encoded[-1] == 0xBC
        and one == 1
        and seed == hashlib.new(name, bytes(8) + hashed + salt.to_bytes(len(hashed))).digest()
    )
