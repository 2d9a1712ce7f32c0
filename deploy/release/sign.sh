#!/bin/sh
# Signs DIR/SM3SUMS with an SM2 key. The signer's machine needs only that file. OpenSSL asks for the key's passphrase.
set -eu
[ $# -eq 2 ] || { echo "usage: sign.sh DIR KEY" >&2; exit 2; }
# OpenSSL's default signer ID is empty, so specify the default ID from GB/T 35276.
openssl dgst -sm3 -sign "$2" -sigopt distid:1234567812345678 -out "$1/SM3SUMS.sig" "$1/SM3SUMS"
