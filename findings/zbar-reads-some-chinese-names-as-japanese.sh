#!/usr/bin/env bash
# Software: ZBar 0.23.92 (Debian zbar-tools 0.23.92-7+deb12u1), zbarimg.
# Behaviour: for a QR code in byte mode without an ECI, ZBar prefers Shift JIS to UTF-8 whenever the bytes fit both. So the outcome depends on
#   the name: 张三 and 王明 are read correctly, but 陈静 becomes 髯磯撕, and 营业执照 becomes 關･荳壽鴬辣ｧ. The exit status is 0 and the output is
#   valid UTF-8. -Sbinary gives the true bytes.
# Affects: counters that scan codes with Chinese text from qrencode or other writers that state no ECI. A test with the usual sample name passes.
# Needs: Debian 12 and apt-get. Works in a temporary directory and installs nothing.
set -euo pipefail
zbar=0.23.92-7+deb12u1 qrencode=4.1.1-1
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
packages=("zbar-tools=$zbar" "libzbar0=$zbar" "qrencode=$qrencode" "libqrencode4=$qrencode")
lacking=$(apt-get install -s --no-install-recommends "${packages[@]}" | awk '$1 == "Inst" && $2 !~ /zbar|qrencode/ { print $2 }')
# shellcheck disable=SC2086 # a list of names
apt-get download -qq "${packages[@]}" $lacking >/dev/null || { echo "zbar-tools $zbar cannot be had: run apt-get update, or this release is gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
LD_LIBRARY_PATH=$(find "$PWD/root" -name 'lib*.so*' -printf '%h\n' | sort -u | paste -sd:)
MAGICK_CODER_MODULE_PATH=$(find "$PWD/root" /usr/lib -type d -path '*ImageMagick*/coders' -print -quit)
export LD_LIBRARY_PATH MAGICK_CODER_MODULE_PATH PATH="$PWD/root/usr/bin:$PATH"
echo "ZBar $(zbarimg --version)" | tee seen
for text in 张三 王明 陈静 营业执照; do
  qrencode -8 -o code.png "$text"
  echo "$text: $(zbarimg --nodbus -q --raw code.png), with -Sbinary $(zbarimg --nodbus -q --raw --oneshot -Sbinary code.png)"
done | tee -a seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
ZBar 0.23.92
张三: 张三, with -Sbinary 张三
王明: 王明, with -Sbinary 王明
陈静: 髯磯撕, with -Sbinary 陈静
营业执照: 關･荳壽鴬辣ｧ, with -Sbinary 营业执照
WANT
