"""Verification of SM2 signatures (GB/T 32918.2) on the curve sm2p256v1 (GB/T 32918.5): S1 and S2. Not constant-time."""
from functools import cache

from encoding import der, sm3

P = 0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF00000000FFFFFFFFFFFFFFFF
A = P - 3
B = 0x28E9FA9E9D9F5E344D5A9E4BCF6509A7F39789F515AB8F92DDBCBD414D940E93
N = 0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFF7203DF6B21C6052B53BBF40939D54123
G = (0x32C4AE2C1F1981195F9904466A39C9948FE30BBFF2660BE1715A4589334C74C7,
     0xBC3736A2F4F6779C59BDCEE36B692153D0A9877CC62A474002DF32E52139F0A0)
KEY_PREFIX = bytes.fromhex("3059301306072a8648ce3d020106082a811ccf5501822d034200" "04")
USER_ID = b"1234567812345678"
INFINITY = (1, 1, 0)


def point_of(key):
    """S1: the point of a SubjectPublicKeyInfo, or None if it is no SM2 key."""
    if len(key) != 91 or not key.startswith(KEY_PREFIX):
        return None
    x, y = int.from_bytes(key[27:59]), int.from_bytes(key[59:])
    return (x, y) if x < P and y < P and (y * y - x**3 - A * x - B) % P == 0 else None


def _double(point):
    """Jacobian coordinates, with a = -3."""
    x, y, z = point
    yy, zz = y * y % P, z * z % P
    s, m = 4 * x * yy % P, 3 * (x - zz) * (x + zz) % P
    x3 = (m * m - 2 * s) % P
    return x3, (m * (s - x3) - 8 * yy * yy) % P, 2 * y * z % P


def _add(point, affine):
    """A Jacobian point plus an affine one; None is the affine point at infinity."""
    if affine is None:
        return point
    x, y, z = point
    if z == 0:
        return *affine, 1
    zz = z * z % P
    h, r = (affine[0] * zz - x) % P, (affine[1] * zz * z - y) % P
    if h == 0:
        return INFINITY if r else _double(point)
    hh = h * h % P
    hhh, v = h * hh % P, x * hh % P
    x3 = (r * r - hhh - 2 * v) % P
    return x3, (r * (v - x3) - y * hhh) % P, z * h % P


def _affine(point):
    x, y, z = point
    if z == 0:
        return None
    inverse = pow(z, -1, P)
    return x * inverse**2 % P, y * inverse**3 % P


@cache
def verify(key, message, signature):
    """S2, for a signature r ‖ s."""
    point, r, s = point_of(key), int.from_bytes(signature[:32]), int.from_bytes(signature[32:])
    t = (r + s) % N
    if point is None or len(signature) != 64 or not (0 < r < N and 0 < s < N and t):
        return False
    z = sm3((8 * len(USER_ID)).to_bytes(2) + USER_ID + b"".join(n.to_bytes(32) for n in (A, B, *G, *point)))
    addends, total = (None, G, point, _affine(_add((*G, 1), point))), INFINITY
    for bit in reversed(range(256)):  # sG + tP in one pass
        total = _add(_double(total), addends[(s >> bit & 1) + 2 * (t >> bit & 1)])
    total = _affine(total)
    return total is not None and (int.from_bytes(sm3(z + message)) + total[0]) % N == r


def verify_der(key, message, signature):
    """S2, for SEQUENCE { r, s }. Encoding the two numbers again shows whether it was DER."""
    if len(signature) < 8:
        return False
    end = 4 + signature[3]
    numbers = int.from_bytes(signature[4:end]), int.from_bytes(signature[end + 2:])
    if max(numbers) >= N or signature != der(0x30, b"".join(der(2, n.to_bytes(n.bit_length() // 8 + 1)) for n in numbers)):
        return False
    return verify(key, message, b"".join(n.to_bytes(32) for n in numbers))
