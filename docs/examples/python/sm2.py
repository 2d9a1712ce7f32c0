"""Verification of SM2 signatures (GB/T 32918.2): S1 and S2. The curve arithmetic also serves ECDSA,
and is not constant-time.
"""

from functools import cache

from cbor_der import der
from encoding import sm3

INFINITY = (1, 1, 0)


class Curve:
    """y² = x³ − 3x + b modulo p, with the generator (x, y) of order n. Sums are in Jacobian
    coordinates.
    """

    def __init__(self, p, b, n, x, y):
        self.p, self.b, self.n, self.g, self.size = p, b, n, (x, y), (p.bit_length() + 7) // 8

    def point(self, data):
        """The point 04 ‖ x ‖ y, or None if it is not on the curve."""
        x, y = int.from_bytes(data[1 : 1 + self.size]), int.from_bytes(data[1 + self.size :])
        well_formed = len(data) == 1 + 2 * self.size and data[0] == 4 and max(x, y) < self.p
        return (x, y) if well_formed and (y * y - x**3 + 3 * x - self.b) % self.p == 0 else None

    def _double(self, point):
        (x, y, z), p = point, self.p
        yy, zz = y * y % p, z * z % p
        s, m = 4 * x * yy % p, 3 * (x - zz) * (x + zz) % p
        x3 = (m * m - 2 * s) % p
        return x3, (m * (s - x3) - 8 * yy * yy) % p, 2 * y * z % p

    def _add(self, point, affine):
        """Adds an affine point to a Jacobian point. None is the affine point at infinity."""
        (x, y, z), p = point, self.p
        if affine is None or z == 0:
            return (*affine, 1) if affine else point

        zz = z * z % p
        h, r = (affine[0] * zz - x) % p, (affine[1] * zz * z - y) % p
        if h == 0:
            return INFINITY if r else self._double(point)

        hh = h * h % p
        hhh, v = h * hh % p, x * hh % p
        x3 = (r * r - hhh - 2 * v) % p
        return x3, (r * (v - x3) - y * hhh) % p, z * h % p

    def _affine(self, point):
        (x, y, z), p = point, self.p
        return (x * pow(z, -2, p) % p, y * pow(z, -3, p) % p) if z else None

    def combine(self, s, t, point):
        """s × generator + t × point, in one pass."""
        addends, total = (None, self.g, point, self._affine(self._add((*self.g, 1), point))), INFINITY
        for bit in reversed(range(self.n.bit_length())):
            total = self._add(self._double(total), addends[(s >> bit & 1) + 2 * (t >> bit & 1)])

        return self._affine(total)


SM2 = Curve(
    p=0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF00000000FFFFFFFFFFFFFFFF,  # GB/T 32918.5
    b=0x28E9FA9E9D9F5E344D5A9E4BCF6509A7F39789F515AB8F92DDBCBD414D940E93,
    n=0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFF7203DF6B21C6052B53BBF40939D54123,
    x=0x32C4AE2C1F1981195F9904466A39C9948FE30BBFF2660BE1715A4589334C74C7,
    y=0xBC3736A2F4F6779C59BDCEE36B692153D0A9877CC62A474002DF32E52139F0A0,
)
KEY_PREFIX = bytes.fromhex("3059301306072a8648ce3d020106082a811ccf5501822d034200")
USER_ID = b"1234567812345678"


def point_of(key):
    """Returns the point in a SubjectPublicKeyInfo, or None if it is not an SM2 key (S1)."""
    return SM2.point(key[len(KEY_PREFIX) :]) if key.startswith(KEY_PREFIX) else None


@cache
def verify(key, message, r, s):
    """Reports whether (r, s) is a valid signature of the message (S2)."""
    point, n = point_of(key), SM2.n
    if not (point and 0 < r < n and 0 < s < n and r + s != n):
        return False

    z = sm3(
        (8 * len(USER_ID)).to_bytes(2) + USER_ID + b"".join(v.to_bytes(32) for v in (SM2.p - 3, SM2.b, *SM2.g, *point))
    )
    total = SM2.combine(s, (r + s) % n, point)
    return total is not None and (int.from_bytes(sm3(z + message)) + total[0]) % n == r


def parse_signature(signature):
    """Returns r and s from SEQUENCE { r, s }, or zeros if the encoding is not valid DER."""
    body = signature[3 if signature[1:2] == b"\x81" else 2 :]
    end = 2 + int.from_bytes(body[1:2])
    numbers = int.from_bytes(body[2:end]), int.from_bytes(body[end + 2 :])
    return (
        numbers
        if signature == der(0x30, b"".join(der(2, v.to_bytes(v.bit_length() // 8 + 1)) for v in numbers))
        else (0, 0)
    )


def verify_der(key, message, signature):
    return verify(key, message, *parse_signature(signature))
