# Tests of the files themselves.
next=999.0.$$ # a later version of the same source

test_build() {
  openssl genpkey -algorithm SM2 -out key.pem
  openssl pkey -in key.pem -pubout -out release.pem
  RELEASE_KEY=key.pem "$here/build.sh" release
  hutong=$(echo "$work"/release/hutong-*-linux-amd64)
  version=$(dpkg-deb -f release/*_amd64.deb Version)
  version=${version%-1}
  expect 0 "hutong $version $(git -C "$here" rev-parse HEAD)" "$hutong" version
  expect 0 "pkg:golang/github.com/emmansun/gmsm@v" cat "$hutong.cdx.json"
  expect 0 /zh-CN/index.html tar -tzf "release/hutong-$version-manual.tar.gz"
  say "built $version: $(ls release | wc -l) files"

  git clone -q "$here/../.." clone
  (umask 077 && TZ=Asia/Shanghai GOAMD64=v3 GOFLAGS=-gcflags=-N CGO_ENABLED=1 clone/deploy/release/build.sh again)
  diff -r -x SM3SUMS.sig release again
  say "another clone, time and environment give the same bytes"
  RELEASE_VERSION=$next RELEASE_ARCHES=amd64 "$here/build.sh" next
}

test_signature() {
  local file byte
  expect 0 .loongarch64.rpm "$hutong" verify-release release --key release.pem
  (cd release && sha256sum -c SHA256SUMS)
  for file in release/*; do
    mkdir changed
    cp release/{SM3SUMS*,SHA256SUMS} changed
    cp "$file" changed
    byte=$(od -An -j20 -N1 -tu1 "$file")
    printf "\\$(printf %o $((byte ^ 1)))" | dd of="changed/${file#*/}" bs=1 seek=20 conv=notrunc status=none
    expect 1 install "$hutong" verify-release changed --key release.pem
    rm -r changed
  done
  say "one changed byte in any file is refused"
}

# fetch_qemu unpacks the static emulators of Debian 13. Under Debian 12's QEMU 7.2, loong64 faults on the mapped file of the Raft log.
fetch_qemu() (
  mkdir -p qemu/lists/partial && cd qemu
  echo "deb $(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p) trixie main" >sources.list
  set -- -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD"
  apt-get "$@" update
  apt-get "$@" download qemu-user
  dpkg-deb --fsys-tarfile ./*.deb | tar -x --strip-components 3 ./usr/bin/qemu-aarch64 ./usr/bin/qemu-loongarch64
)

test_processors() {
  fetch_qemu
  expect 0 "passed on linux/arm64" qemu/qemu-aarch64 -cpu cortex-a72 release/hutong-*-linux-arm64 self-test
  say "the self-test passes on arm64"
  expect 0 "passed on linux/loong64" qemu/qemu-loongarch64 release/hutong-*-linux-loong64 self-test
  say "the self-test passes on loong64"
}

test_image() {
  docker load -i next/*.image.tar.gz
  expect 0 "passed on linux/amd64" docker run --rm --network none --read-only -v /var/lib/hutong -e TMPDIR=/var/lib/hutong -e HUTONG_LANG \
    "hutong:$next" self-test
  say "the self-test passes in the image"
}
