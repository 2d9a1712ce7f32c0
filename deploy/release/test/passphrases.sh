# Starts a node without an operator, first with a passphrase and then with a key server. The machine "old" has no systemd-creds, like
# Kylin V10, openEuler 22.03 and UOS 20.

test_passphrases() {
  boot new
  image=$project:old boot old
  on old '! command -v systemd-creds'
  unattended old
  # If the machine key is missing or wrong, decryption fails before the key server can try a wrong
  # PIN.
  on old 'openssl rand -hex 32 >/var/lib/hutong-passphrase/key'
  expect 1 "cannot decrypt" on old hutong-passphrase open keyserver
  unattended new
}

unattended() {
  local secret
  on "$1" 'dpkg -i release/*_amd64.deb
    hutong national init --dir national test
    hutong province init 330000 --dir keys --host 127.0.0.1
    hutong national admit --dir national keys/request.json
    for i in 1 2; do hutong national sign --dir national --key national/keys/national-$i.pem --yes; done
    hutong province join national/national.json --dir keys
    HUTONG_PASSPHRASE=$(hutong province pack --show-passphrase --dir keys) hutong node install keys/node-1.tar'
  expect 1 "nothing was changed" on "$1" 'hutong-passphrase encrypt node </dev/null'
  secret=$(on "$1" hutong province pack --show-passphrase --dir keys)
  starts_alone "$1"
  expect 0 /run/hutong/passphrase on "$1" "grep -rlF -D skip $secret /run"
  nowhere "$1" "$secret" /etc /root /tmp /var

  on "$1" 'hutong keys init --dir keyserver <<<offline-only
    hutong keys serve --dir keyserver --socket keyserver.sock --roles all <<<offline-only &
    export HUTONG_KEY_SERVER=keyserver.sock
    timeout 60 sh -c "until hutong keys report; do sleep 0.2; done"
    hutong keys import keys --yes
    hutong province pack --dir keys
    kill $!; wait
    hutong keys init --dir node-keyserver --from keyserver
    printf "%s\n" offline-only "a \\ \$keyserver %s" | hutong keys passphrase --dir node-keyserver
    cp node-keyserver/keyserver.json keys/node-1.tar .'
  secret='a \ $keyserver %s'
  # Run the commands that the documentation gives for a node.
  sed -n '/^install -d/,/^```/p' "$here/../../docs/operate/assessment.md" | sed '$d' | put "$1" keyserver.sh
  on "$1" "unset HUTONG_PASSPHRASE; bash -e keyserver.sh <<<'$secret'"
  starts_alone "$1"
  on "$1" 'systemctl kill -s KILL hutong-keys'
  eventually on "$1" 'systemctl show hutong-keys | grep -cxE "NRestarts=1|SubState=running" | grep -x 2'
  expect 0 "lines are intact" on "$1" 'runuser -u hutong -- hutong keys report --socket /run/hutong-keys/socket'
  nowhere "$1" "$secret" /etc /root /tmp /var /run
  say "$(on "$1" systemctl --version | sed -n 1p): node and key server start after a boot, and the disk has no passphrase"
  verified_start "$1"
}

# verified_start enables verification at startup with the documented commands, and then replaces the
# program.
verified_start() {
  put "$1" release.pem <release.pem
  grep '^install -D .*\(hutong-release\|hutong-verif\)' "$here/../../docs/operate/assessment.md" | put "$1" verify.sh
  on "$1" 'bash -e verify.sh'
  starts_alone "$1"
  expect 0 WARNING on "$1" 'dpkg -i next/*_amd64.deb'
  for unit in hutong hutong-keys; do
    expect 1 "" on "$1" "systemctl restart $unit"
    eventually on "$1" "journalctl -u $unit | grep -E 'not part of the release|不属于该发布版本'"
  done
  say "a program outside the signed release does not start"
}

starts_alone() {
  docker restart -t 0 "$project-$1"
  eventually on "$1" 'cd keys; hutong status --ready'
}

# nowhere MACHINE SECRET DIR... requires that no file contains the secret.
nowhere() { expect 1 "" on "$1" "grep -rlF -D skip --exclude-dir=release --exclude-dir=next '$2' ${*:3}"; }
