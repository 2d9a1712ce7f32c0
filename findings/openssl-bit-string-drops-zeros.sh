#!/usr/bin/env bash
# Software: OpenSSL 3.0.20 (Debian libssl-dev 3.0.20-1~deb12u2), ASN1_BIT_STRING_set and i2d_ASN1_BIT_STRING.
# Behaviour: a BIT STRING that is made of whole bytes loses the zero bits at its end. The last byte 0x80 is written with 7 unused bits, and a last
#   byte 0x00 is not written at all. The flag ASN1_STRING_FLAG_BITS_LEFT preserves the value.
# Affects: readers of electronic seals (GB/T 38540, GM/T 0031) or other signed values in a BIT STRING that software on OpenSSL wrote without
#   that flag. A strict reader expects 0 unused bits and the full length, so it rejects half of these values; one in 256
#   is a byte short.
# Needs: Debian 12, apt-get, gcc. Works in a temporary directory and installs nothing.
set -euo pipefail
version=3.0.20-1~deb12u2
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq "libssl-dev=$version" "libssl3=$version" >/dev/null || { echo "libssl-dev $version cannot be had: run apt-get update, or this release is gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
cat >main.c <<'C'
#include <openssl/asn1.h>
#include <openssl/crypto.h>
#include <stdio.h>

static void show(unsigned char last, int keep) {
	unsigned char value[3] = {0x12, 0x35, last}, *der = NULL;
	ASN1_BIT_STRING *bits = ASN1_BIT_STRING_new();
	ASN1_BIT_STRING_set(bits, value, sizeof value);
	if (keep) bits->flags |= ASN1_STRING_FLAG_BITS_LEFT;
	int n = i2d_ASN1_BIT_STRING(bits, &der);
	printf("1235%02x %s:", last, keep ? "with the flag" : "plain");
	for (int i = 0; i < n; i++) printf(" %02x", der[i]);
	printf("\n");
}

int main(void) {
	printf("%s\n", OpenSSL_version(OPENSSL_VERSION));
	for (int keep = 0; keep < 2; keep++) { show(0x77, keep); show(0x80, keep); show(0x00, keep); }
}
C
libs=$(dirname "$(find root -name 'libcrypto.so.3')")
gcc -I root/usr/include -I "$(dirname "$(find root -name configuration.h | head -1)")/.." main.c -o probe "$libs/libcrypto.so.3" -Wl,-rpath,"$PWD/$libs"
./probe | tee seen
diff <(tail -n +2 seen) - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
123577 plain: 03 04 00 12 35 77
123580 plain: 03 04 07 12 35 80
123500 plain: 03 03 00 12 35
123577 with the flag: 03 04 00 12 35 77
123580 with the flag: 03 04 00 12 35 80
123500 with the flag: 03 04 00 12 35 00
WANT
grep -q '^OpenSSL 3.0.20' seen
