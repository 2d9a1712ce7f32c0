"""SM2 signatures with SM3 (GB/T 32918.2, GB/T 32905) in plain Python.

For study and trials only: it is slow, and its timing leaks the key. In production, sign with a
cryptographic module. hashlib provides SM3 if its OpenSSL does.
"""
import hashlib
import secrets

# The curve sm2p256v1, y² = x³ + ax + b over the integers modulo P, with the base point G of order N.
P = 0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF00000000FFFFFFFFFFFFFFFF
A = P - 3
B = 0x28E9FA9E9D9F5E344D5A9E4BCF6509A7F39789F515AB8F92DDBCBD414D940E93
N = 0xFFFFFFFEFFFFFFFFFFFFFFFFFFFFFFFF7203DF6B21C6052B53BBF40939D54123
G = (0x32C4AE2C1F1981195F9904466A39C9948FE30BBFF2660BE1715A4589334C74C7,
     0xBC3736A2F4F6779C59BDCEE36B692153D0A9877CC62A474002DF32E52139F0A0)
USER_ID = b"1234567812345678"
# The bytes before x and y in the canonical SubjectPublicKeyInfo.
SPKI = bytes.fromhex("3059301306072a8648ce3d020106082a811ccf5501822d03420004")


def sm3(data):
    """SM3 of bytes: 32 bytes."""
    return hashlib.new("sm3", data).digest()


def _double(p):
    x, y, z = p
    if not z:
        return p
    yy, zz = y * y % P, z * z % P
    s, m = 4 * x * yy % P, 3 * (x - zz) * (x + zz) % P
    x3 = (m * m - 2 * s) % P
    return x3, (m * (s - x3) - 8 * yy * yy) % P, 2 * y * z % P


def _add(p, q):
    if not p[2]:
        return q
    if not q[2]:
        return p
    zz1, zz2 = p[2] * p[2] % P, q[2] * q[2] % P
    u1, u2 = p[0] * zz2 % P, q[0] * zz1 % P
    s1, s2 = p[1] * zz2 * q[2] % P, q[1] * zz1 * p[2] % P
    if u1 == u2:
        return _double(p) if s1 == s2 else (1, 1, 0)
    h, r = u2 - u1, s2 - s1
    h2 = h * h % P
    h3, v = h * h2 % P, u1 * h2 % P
    x3 = (r * r - h3 - 2 * v) % P
    return x3, (r * (v - x3) - s1 * h3) % P, h * p[2] * q[2] % P


def _multiply(k, point):
    """k times a point (x, y), as (X, Y, Z) with x = X/Z² and y = Y/Z³; Z is 0 for the point at infinity."""
    result, addend = (1, 1, 0), (*point, 1)
    while k:
        if k & 1:
            result = _add(result, addend)
        addend, k = _double(addend), k >> 1
    return result


def _affine(p):
    inverse = pow(p[2], -1, P)
    return p[0] * inverse ** 2 % P, p[1] * inverse ** 3 % P


def _bytes(number):
    return number.to_bytes(32, "big")


def new_key():
    """A private key: a number from 1 to N - 2."""
    return 1 + secrets.randbelow(N - 2)


def public_key(private):
    """The public key as a SubjectPublicKeyInfo of 91 bytes."""
    x, y = _affine(_multiply(private, G))
    return SPKI + _bytes(x) + _bytes(y)


def key_id(public):
    """The key id: SM3 of the SubjectPublicKeyInfo."""
    return sm3(public)


def _point(public):
    x, y = int.from_bytes(public[27:59], "big"), int.from_bytes(public[59:], "big")
    if len(public) != 91 or public[:27] != SPKI or x >= P or y >= P or (y * y - x ** 3 - A * x - B) % P:
        raise ValueError("not an SM2 public key")
    return x, y


def _digest(public, message):
    x, y = _point(public)
    za = sm3((8 * len(USER_ID)).to_bytes(2, "big") + USER_ID + b"".join(map(_bytes, (A, B, *G, x, y))))
    return int.from_bytes(sm3(za + message), "big")


def sign(private, message):
    """Signs bytes; returns r and s."""
    e = _digest(public_key(private), message)
    while True:
        k = 1 + secrets.randbelow(N - 1)
        r = (e + _affine(_multiply(k, G))[0]) % N
        s = pow(1 + private, -1, N) * (k - r * private) % N
        if r and s and r + k != N:
            return r, s


def verify(public, message, r, s):
    """Reports whether r and s are a signature of the message under the public key."""
    t = (r + s) % N
    if not (0 < r < N and 0 < s < N and t):
        return False
    sum_ = _add(_multiply(s, G), _multiply(t, _point(public)))
    return bool(sum_[2]) and (_digest(public, message) + _affine(sum_)[0]) % N == r
