"""Signed containers: the DSSE envelope (S3 to S5) and COSE_Sign1 (RFC 9052; B5)."""

import sm2
from cbor_der import Tag, cbor_head, parse_cbor
from encoding import constrained, array, binary, bstr, require, one_of, parse_json, record, row, sm3, string

key = constrained(binary(), sm2.point_of, "an SM2 key (S1)")
_ENVELOPE = record(
    {
        "payloadType": string,
        "payload": binary(1),
        "signatures": array(record({"keyid": string, "sig": binary()}), 0, 64),
    }
)


class Envelope:
    def __init__(self, data, media_type, limit):
        """Parses an envelope and computes the message that its signatures cover (S3, S4)."""
        require(len(data) <= limit, "S3", "too-large")
        fields = _ENVELOPE(parse_json(data))
        require(fields.payloadType == media_type, "S3: payloadType")
        self.payload, self.signatures, self.digest = fields.payload, fields.signatures, sm3(fields.payload)
        self.message = b"DSSEv1 %d %b %d %b" % (len(media_type), media_type.encode(), len(self.payload), self.payload)

    def signatures_by(self, public_key):
        """Returns the signatures whose keyid matches the key, without verifying them."""
        key_id = sm3(public_key).hex()
        return [signature.sig for signature in self.signatures if signature.keyid == key_id]

    def signed_by(self, public_key):
        """Reports whether the envelope has a valid signature by the key (S4)."""
        return any(sm2.verify_der(public_key, self.message, signature) for signature in self.signatures_by(public_key))

    def meets_threshold(self, threshold, proved_keys):
        """Reports whether at least `threshold` distinct keys have signed the envelope (S5)."""
        return sum(map(self.signed_by, {proved.key for proved in proved_keys})) >= threshold


class Sign1:
    """A tagged COSE_Sign1 with SM2, an empty unprotected header, and its media type as external_aad."""

    def __init__(self, data, media_type, headers):
        tagged = parse_cbor(data)
        require(type(tagged) is Tag and tagged.number == 18, "expected a COSE_Sign1 message")
        protected, _, self.payload, self.signature = row(bstr(), one_of({}), bstr(), bstr(64, 64))(tagged.value)
        self.header = record({(1, "alg"): one_of(-70001), (16, "typ"): one_of(media_type), **headers})(
            parse_cbor(protected)
        )
        parts = protected, media_type.encode(), self.payload
        self.message = b"\x84\x6aSignature1" + b"".join(cbor_head(2, len(part)) + part for part in parts)

    def signed_by(self, public_key):
        return sm2.verify(
            public_key, self.message, int.from_bytes(self.signature[:32]), int.from_bytes(self.signature[32:])
        )
