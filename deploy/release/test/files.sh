# Tests of the files themselves.
next=999.0.$$ # a later version of the same source

test_build() {
  openssl genpkey -algorithm SM2 -out key.pem
  openssl pkey -in key.pem -pubout -out release.pem
  RELEASE_KEY=key.pem "$here/build.sh" release
  hutong=$(echo "$work"/release/hutong-*-linux-amd64)
  version=${hutong##*/hutong-}
  version=${version%-linux-amd64}
  expect 0 "hutong $version $(git -C "$here" rev-parse HEAD)" "$hutong" version
  expect 0 "$(tr - '~' <<<"$version")-1" dpkg-deb -f release/*_amd64.deb Version # a pre-release sorts before its release
  test -f "release/hutong-$(tr - '~' <<<"$version")-1.x86_64.rpm"
  expect 0 /zh-CN/index.html tar -tzf "release/hutong-$version-manual.tar.gz"
  expect 0 org/hutong/client/JdbcReader.class jar -tf "release/hutong-$version-client.jar"
  dpkg-deb --fsys-tarfile release/*_amd64.deb | tar -xO ./usr/share/hutong/hutong-client.jar | cmp - release/*-client.jar
  say "built $version: $(ls release | wc -l) files"

  git clone -q "$here/../.." clone
  (umask 077 && TZ=Asia/Shanghai GOAMD64=v3 GOFLAGS=-gcflags=-N CGO_ENABLED=1 clone/deploy/release/build.sh again)
  diff -r -x SM3SUMS.sig release again
  say "a different clone, time and environment produce the same bytes"
  RELEASE_VERSION=$next RELEASE_PLATFORMS=linux-amd64 "$here/build.sh" next

  echo >>clone/go.sum
  git -C clone -c user.name=test -c user.email=test@example.org commit -qam "other versions"
  expect 1 "is out of date" clone/deploy/release/build.sh stale
  grep -E "^(Database modified|NOT CHECKED) " "release/hutong-$version-vulnerabilities.txt"
  say "the release says how it was checked for vulnerabilities, and a stale statement is refused"
}

# test_package_script builds the packages as in a pilot, with a JDK and with a javac that fails.
test_package_script() {
  "$here/package.sh" with-jdk
  expect 0 /usr/share/hutong/hutong-client.jar dpkg-deb -c with-jdk/hutong.deb
  mkdir no-jdk
  ln -s /bin/false no-jdk/javac
  expect 0 "the JDBC reader is left out" env PATH="$PWD/no-jdk:$PATH" "$here/package.sh" no-jdk
  dpkg-deb -c no-jdk/hutong.deb >no-jdk/contents
  grep -q "/usr/bin/hutong$" no-jdk/contents
  expect 1 "" grep -F hutong-client.jar no-jdk/contents
  say "package.sh includes the JDBC reader, or says that it has left it out"
}

# test_notices compares the notices and the bill of materials with what the linker recorded. packages.sh looks into the rpm.
test_notices() {
  local program stem modules path number text notices=$hutong.notices.txt installed=usr/share/doc/hutong/copyright
  for program in release/hutong-*-linux-{amd64,arm64,loong64}{,-sdf} release/hutong-*-windows-amd64.exe; do
    stem=${program%-sdf} stem=${stem%.exe}
    # A line with "=>" follows a module that Hutong's own code replaces.
    modules=$(go version -m "$program" | awk '$1 == "dep" { m[++n] = $2 " " $3 } $1 == "=>" { n-- } END { for (; n; n--) print m[n] }')
    while read -r path number; do
      grep -qFx "$path $number" "$stem.notices.txt" || die "the notices of $program are missing $path"
      grep -qF "\"ref\": \"pkg:golang/$path@${number/+/%2B}\"" "$stem.cdx.json" || die "the SBOM of $program is missing $path"
    done <<<"$modules"
  done
  for text in "stdlib 1." "go mod download github.com/hashicorp/raft@v" "- NOTICE -" "- pkcs8/LICENSE -" "Bigelow & Holmes" "Unicode, Inc."; do
    grep -qF -- "$text" "$notices" || die "the notices are missing $text"
  done
  grep -F '"id": "MPL-2.0"' "$hutong.cdx.json"
  expect 1 "" grep -F -e "$(go env GOMODCACHE)" -e "$(go env GOROOT)" -e "$(dirname "$work")/" "$notices" "$hutong.cdx.json" release/*-vulnerabilities.txt
  dpkg-deb --fsys-tarfile release/*_amd64.deb | tar -xO "./$installed" | cmp - "$notices"
  tar -xzOf "$hutong.image.tar.gz" layer.tar | tar -xO "$installed" | cmp - "$notices"
  expect 0 "License: MIT" tar -xzOf "release/hutong-$version-manual.tar.gz" "hutong-$version-manual/assets/notices.txt"
  say "the notices name every linked module, and are in the package and the image"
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

test_architectures() {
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
