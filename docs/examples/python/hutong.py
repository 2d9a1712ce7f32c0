#!/usr/bin/env python3
"""An issuing authority and a verifier, written from docs/formats with Python's standard library alone.

  hutong.py request PROVINCE AUTHORITY ID NAME   makes keys in authority.json; prints the request to be listed
  hutong.py issue TYPE NAME=VALUE...             prints a credential, the text of a QR code, and its handle
  hutong.py revoke NODE HANDLE                   revokes a credential; the access token is in HUTONG_TOKEN
  hutong.py check NODE DIGEST                    checks the lists and heads that a node serves, starting from the digest of the national list

The file authority.json holds private keys in clear text. In production, keep them in a cryptographic module.
"""
import base64
import datetime
import json
import os
import secrets
import struct
import sys
import time
import urllib.error
import urllib.request
import zlib

import sm2

MEDIA = "application/vnd.hutong."
FILE = "authority.json"


# Strict JSON, base64 and the envelope: docs/spec.md

def parse(text):
    """Reads JSON as strictly as envelope.md requires."""
    def members(pairs):
        if len({name for name, _ in pairs}) != len(pairs) or any(value is None for _, value in pairs):
            raise ValueError("a name appears twice, or a value is null")
        return dict(pairs)

    def whole(digits):
        if digits.startswith("-") or int(digits) >= 2 ** 53:
            raise ValueError("number " + digits)
        return int(digits)

    def refuse(word):
        raise ValueError("number " + word)
    return json.loads(text.decode("utf-8"), object_pairs_hook=members, parse_int=whole, parse_float=refuse, parse_constant=refuse)


def unbase64(text):
    """Decodes base64 and requires the canonical encoding."""
    data = base64.b64decode(text, validate=True)
    if base64.b64encode(data).decode() != text:
        raise ValueError("base64 with unused bits set")
    return data


def to_der(r, s):
    """A signature as SEQUENCE { r INTEGER, s INTEGER }."""
    def integer(n):
        data = n.to_bytes(n.bit_length() // 8 + 1, "big")
        return bytes([2, len(data)]) + data
    body = integer(r) + integer(s)
    return bytes([0x30, len(body)]) + body


def from_der(data):
    """r and s of a signature; accepts only canonical DER."""
    split = 4 + data[3]
    r, s = int.from_bytes(data[4:split], "big"), int.from_bytes(data[split + 2:], "big")
    if to_der(r, s) != data:
        raise ValueError("a signature that is not DER")
    return r, s


def signed_text(kind, payload):
    """The bytes that an envelope signature covers (DSSE's PAE)."""
    return b"DSSEv1 %d %s %d %s" % (len(kind), kind.encode(), len(payload), payload)


def envelope_of(kind, value, private_keys):
    """An envelope around a JSON value, signed with each key."""
    payload = json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()
    return json.dumps({"payloadType": kind, "payload": base64.b64encode(payload).decode(), "signatures": [
        {"keyid": sm2.key_id(sm2.public_key(key)).hex(),
         "sig": base64.b64encode(to_der(*sm2.sign(key, signed_text(kind, payload)))).decode()} for key in private_keys]})


def payload_of(envelope):
    """The payload of an envelope as JSON, and its digest. Signatures are not verified here."""
    payload = unbase64(envelope["payload"])
    return parse(payload), sm2.sm3(payload).hex()


def verify(envelope, kind, keys, threshold):
    """Fails unless `threshold` of the keys, in base64 as in the lists, signed the envelope as this kind of statement."""
    listed = {sm2.key_id(unbase64(key)).hex(): unbase64(key) for key in keys}
    message, good = signed_text(kind, unbase64(envelope["payload"])), set()
    for signature in envelope["signatures"]:
        name = signature["keyid"]
        try:
            if name in listed and sm2.verify(listed[name], message, *from_der(unbase64(signature["sig"]))):
                good.add(name)
        except (ValueError, IndexError):
            pass  # Skip it; the other signatures may still meet the threshold.
    if envelope["payloadType"] != kind or not 1 <= threshold <= len(listed) or len(good) < threshold:
        raise ValueError(f"{kind}: {len(good)} good signatures, want {threshold}")


# CBOR and COSE: docs/spec.md

def cbor(value, tag=None):
    """Core deterministic encoding (RFC 8949 section 4.2.1) of integers, booleans, bytes, texts, lists and maps."""
    def head(major, n):
        if n < 24:
            return bytes([major << 5 | n])
        size = next(i for i in range(4) if n < 1 << (8 << i))
        return bytes([major << 5 | 24 + size]) + n.to_bytes(1 << size, "big")
    if tag is not None:
        return head(6, tag) + cbor(value)
    if isinstance(value, bool):
        return b"\xf5" if value else b"\xf4"
    if isinstance(value, int):
        return head(0, value) if value >= 0 else head(1, -1 - value)
    if isinstance(value, bytes):
        return head(2, len(value)) + value
    if isinstance(value, str):
        return head(3, len(value.encode())) + value.encode()
    if isinstance(value, list):
        return head(4, len(value)) + b"".join(map(cbor, value))
    if isinstance(value, dict):
        return head(5, len(value)) + b"".join(k + v for k, v in sorted((cbor(k), cbor(v)) for k, v in value.items()))
    raise TypeError(type(value))


def cose(private, kind, payload, id_bytes):
    """A COSE_Sign1 under SM2 with SM3, whose kind is signed as header and as external_aad."""
    protected = cbor({1: -70001, 4: sm2.key_id(sm2.public_key(private))[:id_bytes], 16: kind})
    r, s = sm2.sign(private, cbor(["Signature1", protected, kind.encode(), payload]))
    return cbor([protected, {}, payload, r.to_bytes(32, "big") + s.to_bytes(32, "big")], tag=18)


# The credential in a QR code: docs/formats/qrcode.md

ALPHABET = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"


def base45(data):
    """RFC 9285."""
    text = ""
    for i in range(0, len(data), 2):
        pair = data[i:i + 2]
        n = int.from_bytes(pair, "big")
        for _ in range(len(pair) + 1):
            text, n = text + ALPHABET[n % 45], n // 45
    return text


def stored(data):
    """A zlib stream of one stored block, as writers of HT1 make it."""
    return b"\x78\x01\x01" + struct.pack("<HH", len(data), len(data) ^ 0xffff) + data + struct.pack(">I", zlib.adler32(data))


# The commands

def load():
    with open(FILE, encoding="utf-8") as file:
        return json.load(file)


def save(authority):
    """Replaces the file atomically and syncs it to disk."""
    with open(os.open(FILE + ".new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
        json.dump(authority, file, ensure_ascii=False)
        file.flush()
        os.fsync(file.fileno())
    os.replace(FILE + ".new", FILE)


def request(province, authority, anchor, name):
    keys = {"credentialKey": sm2.new_key(), "statusKey": sm2.new_key()}
    value = {"formatVersion": 1, "province": province, "authority": authority, "name": name, "id": anchor}
    save({**value, **keys, "batches": 0})
    print(envelope_of(MEDIA + "issuer-request+json",
               {**value, **{role: base64.b64encode(sm2.public_key(key)).decode() for role, key in keys.items()}}, keys.values()))


def issue(kind, *claims):
    own, now = load(), int(time.time())
    handle = secrets.token_bytes(16)
    payload = cbor({1: own["province"], 4: now + 365 * 86400, 6: now, -70001: [
        1, 0, own["id"], kind, own["authority"], handle, [claim.split("=", 1) for claim in claims]]})
    print("HT1:" + base45(stored(cose(own["credentialKey"], MEDIA + "qr+cwt", payload, 8))))
    print(handle.hex())


def revoke(node, handle):
    own, now = load(), int(time.time())
    send(node, own)
    subject = sm2.sm3(b"hutong/handle/v1\0" + bytes.fromhex(handle))
    batch = cbor({1: 1, 2: own["province"], 3: own["authority"], 4: own["batches"] + 1, 5: now, 6: False,
                  7: [{1: 1, 2: subject, 3: 7, 4: now}]})
    own["unconfirmed"] = base64.b64encode(cose(own["statusKey"], MEDIA + "status-batch+cbor", batch, 32)).decode()
    save(own)
    send(node, own)


def send(node, own):
    """Sends the pending batch, if any. It stays on disk until a receipt arrives, because a retry must send the same bytes."""
    if "unconfirmed" not in own:
        return
    receipt = ask(node + "/v1/status-batches", unbase64(own["unconfirmed"]),
                  {"Content-Type": "application/cose", "Authorization": "Bearer " + os.environ["HUTONG_TOKEN"]})
    del own["unconfirmed"]
    own["batches"] = receipt["number"]
    save(own)
    print(f"batch {receipt['number']} is at position {receipt['position']}")


def check(node, pinned):
    envelope = ask(node + "/v1/national-list")
    national, digest = payload_of(envelope)
    if digest != pinned:
        raise ValueError(f"national list {digest}, want {pinned}")
    verify(envelope, MEDIA + "national-list+json", [k["key"] for k in national["keys"]], national["threshold"])
    in_time("national list", national["nextUpdate"])
    print(f"national list {national['sequence']}: good")
    provinces = {province["code"]: province for province in national["provinces"]}
    for served in ask(node + "/v1/heads"):
        province = provinces[served["province"]]
        head, _ = payload_of(served["envelope"])
        verify(served["envelope"], MEDIA + "head+json", [k["key"] for k in province["headKeys"]], 1)
        envelope = ask(node + "/v1/trust-lists/" + province["code"])
        trusted, digest = payload_of(envelope)
        verify(envelope, MEDIA + "trust-list+json", [k["key"] for k in province["listKeys"]], province["listThreshold"])
        if digest != head["trustList"]["digest"] or {head["province"], trusted["province"]} != {province["code"]} or \
                {head["epoch"], trusted["epoch"]} != {province["epoch"]}:
            raise ValueError(f"{province['code']}: head and trust list do not belong together")
        in_time(province["code"], trusted["nextUpdate"])
        print(f"{province['code']}: trust list {trusted['version']} with {len(trusted['anchors'])} anchors, "
              f"{head['log']['size']} batches in the log: good")


def in_time(what, until):
    if datetime.datetime.fromisoformat(until.replace("Z", "+00:00")).timestamp() < time.time():
        raise ValueError(f"{what}: expired {until}")


def ask(url, body=None, headers=None):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, headers or {}), timeout=30) as answer:
            return parse(answer.read(32 << 20))
    except urllib.error.HTTPError as refusal:
        raise ValueError(refusal.read(4096).decode()) from None


if __name__ == "__main__":
    commands = {"request": request, "issue": issue, "revoke": revoke, "check": check}
    if len(sys.argv) < 2 or sys.argv[1] not in commands:
        sys.exit(__doc__)
    try:
        commands[sys.argv[1]](*sys.argv[2:])
    except (ValueError, OSError) as problem:
        sys.exit(f"{sys.argv[1]}: {problem}")
