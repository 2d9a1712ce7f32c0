#!/usr/bin/env python3
"""Writes known-answers.json with OpenSSL 3 (PRF, HMAC-SM3, SM4-CBC) and libgcrypt 1.9 or later
(SM4-GCM).
"""

import ctypes, json, subprocess


def openssl(args, data=b""):
    return subprocess.run(["openssl", *args.split()], input=data, capture_output=True, check=True).stdout


def prf(n, secret, seed):
    return openssl(
        f"kdf -binary -keylen {n} -kdfopt digest:SM3 -kdfopt hexsecret:{secret.hex()} -kdfopt hexseed:{seed.hex()} TLS1-PRF"
    )


def record(body):
    return b"\x17\x01\x01" + len(body).to_bytes(2, "big") + body


def gcm(key, salt):
    lib, h, size = ctypes.CDLL("libgcrypt.so.20"), ctypes.c_void_p(), ctypes.c_size_t
    out, tag = ctypes.create_string_buffer(len(plain)), ctypes.create_string_buffer(16)
    lib.gcry_check_version(None)
    assert not any(
        [
            lib.gcry_cipher_open(ctypes.byref(h), lib.gcry_cipher_map_name(b"SM4"), 9, 0),
            lib.gcry_cipher_setkey(h, key, size(16)),
            lib.gcry_cipher_setiv(h, salt + sequence, size(12)),
            lib.gcry_cipher_authenticate(h, sequence + record(plain)[:5], size(13)),
            lib.gcry_cipher_encrypt(h, out, size(len(plain)), plain, size(len(plain))),
            lib.gcry_cipher_gettag(h, tag, size(16)),
        ]
    )
    return record(sequence + out.raw + tag.raw)


def cbc(key, mac_key):
    mac = openssl(f"mac -binary -digest SM3 -macopt hexkey:{mac_key.hex()} HMAC", sequence + record(plain))
    iv, n = bytes(range(16)), 48 - len(plain) % 16
    return record(iv + openssl(f"enc -sm4-cbc -nopad -K {key.hex()} -iv {iv.hex()}", plain + mac + bytes([n - 1]) * n))


premaster, client, server = b"\1\1" + bytes(range(46)), bytes(range(64, 96)), bytes(range(128, 160))
plain, sequence = b"GET /v1/status HTTP/1.1", (258).to_bytes(8, "big")
master = prf(48, premaster, b"master secret" + client + server)
k = prf(96, master, b"key expansion" + server + client)
print(
    json.dumps(
        {
            name: value.hex()
            for name, value in {
                "premaster": premaster,
                "client random": client,
                "server random": server,
                "plain": plain,
                "master": master,
                "client finished": prf(12, master, b"client finished" + openssl("dgst -sm3 -binary", plain)),
                "server finished": prf(12, master, b"server finished" + openssl("dgst -sm3 -binary", plain)),
                "client ECC_SM4_GCM_SM3": gcm(k[:16], k[32:36]),
                "server ECC_SM4_GCM_SM3": gcm(k[16:32], k[36:40]),
                "client ECC_SM4_CBC_SM3": cbc(k[64:80], k[:32]),
                "server ECC_SM4_CBC_SM3": cbc(k[80:96], k[32:64]),
            }.items()
        },
        indent=1,
    )
)
