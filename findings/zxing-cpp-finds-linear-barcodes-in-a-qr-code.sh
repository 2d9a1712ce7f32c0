#!/usr/bin/env bash
# Software: zxing-cpp 1.4.0 (Debian zxing-cpp-tools 1.4.0-3+b1), ZXingReader.
# Behaviour: by default it looks for every symbology, and it finds a linear barcode, mostly Codabar, among the modules of a few in a thousand
#   dense QR codes, although the picture is clean and shows nothing else. With -bytes it prints both texts without a separator, and the exit
#   status is 0. -format QRCode gives the true text.
# Affects: counters that scan signed credentials of about 1,700 characters. Which credential fails depends on its signature, so it looks damaged.
# Needs: Debian 12, apt-get and python3. Works in a temporary directory and installs nothing.
set -euo pipefail
zxing=1.4.0-3+b1 qrencode=4.1.1-1
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq "zxing-cpp-tools=$zxing" "libzxing2=$zxing" "qrencode=$qrencode" "libqrencode4=$qrencode" libpng16-16 >/dev/null 2>&1 ||
  { echo "zxing-cpp-tools $zxing cannot be had: run apt-get update, or this release is gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
LD_LIBRARY_PATH=$(find "$PWD/root" -name 'lib*.so*' -printf '%h\n' | sort -u | paste -sd:)
export LD_LIBRARY_PATH PATH="$PWD/root/usr/bin:$PATH"
python3 - <<'PY' | tee seen
import hashlib, subprocess

def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout

longer = 0
for n in range(500):
    text = "".join("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"[b % 45] for b in hashlib.shake_128(b"%d" % n).digest(1680))
    run("qrencode", "-l", "M", "-s", "3", "-o", "code.png", "--", text)
    read = run("ZXingReader", "-bytes", "code.png")
    if read != text:
        longer += 1
        print(f"code {n}: {read.replace(text, '<text>')}; true with -format QRCode:", run("ZXingReader", "-format", "QRCode", "-bytes", "code.png") == text)
print(longer, "of 500")
PY
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
code 78: <text>7$; true with -format QRCode: True
1 of 500
WANT
