# Tests deploy/ansible/update.yml. The machine "control" holds the key directory and runs Ansible. It logs in to the
# other machines as an ordinary user, through sshd and sudo. All machines start with the last release.
updated_nodes=(node-1 node-2 node-3)
updated_machines=("${updated_nodes[@]}" city)

test_playbook() {
  build_last_package
  boot control "${updated_machines[@]}"
  found_with_last_release
  prepare_ansible
  test_playbook_refusals
  test_playbook_upgrade
  test_playbook_bundles
}

build_last_package() {
  local commit
  read -r last_version commit <"$here/last-release"
  git clone -q --no-checkout "$here/../.." last-source
  git -C last-source checkout -q "$commit"
  last-source/deploy/release/package.sh last
  say "built the package of $last_version"
}

# build_next_package replaces test_build when only the playbook is tested.
build_next_package() {
  openssl genpkey -algorithm SM2 -out key.pem
  openssl pkey -in key.pem -pubout -out release.pem
  mkdir release
  RELEASE_VERSION=$next "$here/package.sh" next
  mv next/hutong.deb "next/hutong_${next}_amd64.deb"
  dpkg-deb --fsys-tarfile next/*.deb | tar -xO ./usr/bin/hutong >"next/hutong-$next-linux-amd64"
  cp "$here/../ansible/update.yml" "next/hutong-$next-update.yml"
  (cd next && openssl dgst -sm3 -r hutong* >SM3SUMS)
}

found_with_last_release() {
  local name type=11100000000013338W011 authority=113300000024200847
  for name in control "${updated_machines[@]}"; do
    put "$name" last.deb <last/hutong.deb
    on "$name" dpkg -i last.deb
  done

  on control "hutong national init --dir national test
    hutong province init 330000 --dir keys --host $(address node-1),$(address node-2),$(address node-3) \
      --allow $(address control)/32,$(address city)/32
    hutong national admit --dir national keys/request.json
    for i in 1 2; do hutong national sign --dir national --key national/keys/national-\$i.pem --yes; done
    hutong issuer init --dir police --province 330000 --authority $authority --name police
    hutong province join national/national.json --dir keys"
  for name in "${updated_nodes[@]}"; do install_first_bundle "$name"; done

  on control "cd keys
    hutong province anchor import ../police/issuer.json --type $type --interval 0
    hutong province access add police --authority $authority --out ../police/hutong.profile
    hutong province node add city https://$(address city):8100 --mirror
    hutong status --wait 60s
    hutong province publish --yes
    cd ../police
    export XDG_CONFIG_HOME=\$PWD
    hutong use hutong.profile
    hutong issuer issue $type --claim 姓名=张三 >../valid.txt
    hutong issuer issue $type --claim 姓名=李四 >../revoked.txt
    hutong issuer revoke ../revoked.txt"
  install_first_bundle city
  for name in "${updated_machines[@]}"; do
    verdicts control "--cacert keys/https-ca.pem --node https://$(address "$name"):8100"
  done
}

install_first_bundle() {
  carry control "keys/$1.tar" "$1"
  on "$1" "HUTONG_PASSPHRASE=$(on control hutong province pack --dir keys --show-passphrase "$1") hutong node install $1.tar"
}

prepare_ansible() {
  local name
  "$here/sign.sh" next key.pem
  put control release.pem <release.pem
  on control 'mkdir -p .ssh; ssh-keygen -q -N "" -f .ssh/id_ed25519 -t ed25519; echo rehearsal >sudo-password'
  for name in "${updated_machines[@]}"; do
    carry control .ssh/id_ed25519.pub "$name"
    on "$name" 'useradd -m -G sudo ops; chpasswd <<<ops:rehearsal
      install -D -o ops id_ed25519.pub /home/ops/.ssh/authorized_keys
      systemctl start ssh'
    on control "ssh-keyscan $(address "$name") >>.ssh/known_hosts"
  done

  # The mirror is listed first, but must be updated last.
  {
    echo "[mirrors]"
    inventory_line city
    echo "[nodes]"
    for name in "${updated_nodes[@]}"; do inventory_line "$name"; done
  } | put control inventory

  # One node verifies its program at each start, so it can only restart with the new checksums.
  put node-2 release.pem <release.pem
  on node-2 'install -D -m 755 /usr/bin/hutong /usr/local/libexec/hutong-verifier
    install -D -m 644 -t /etc/hutong-release release.pem
    install -D -m 644 -t /etc/systemd/system/hutong.service.d /usr/share/hutong/hutong-verify.conf
    systemctl daemon-reload'
}

inventory_line() { echo "$1 ansible_host=$(address "$1") ansible_user=ops url=https://$(address "$1"):8100"; }

# play OPTION... runs the release's playbook, with relative paths and without a passphrase or a token.
play() {
  bare control "LC_ALL=C.UTF-8 HUTONG_CACERT=keys/https-ca.pem ansible-playbook -i ${inventory:-inventory} \
    next/*-update.yml --become-password-file sudo-password $*"
}

upgrade() { play "-e package=\$(echo next/*_amd64.deb) -e release_key=release.pem $*"; }

process_id() { on "$1" systemctl show -P MainPID hutong; }

# assert_restarts_nothing TEXT COMMAND... requires that the playbook fails with TEXT, and leaves all services running.
assert_restarts_nothing() {
  local name before after
  before=$(for name in "${updated_machines[@]}"; do process_id "$name"; done)
  expect 2 "$@"
  after=$(for name in "${updated_machines[@]}"; do process_id "$name"; done)
  [ "$before" = "$after" ] || die "${*:2}: a service was restarted"
}

test_playbook_refusals() {
  assert_restarts_nothing "bundles is defined or package is defined" play
  on control 'mkdir partial; cp keys/node-[12].tar partial; cp -r next forged; echo >>$(echo forged/*_amd64.deb)
    sed "s/^.nodes./[node]/" inventory >misspelt; grep -v ^node-3 inventory >incomplete'
  assert_restarts_nothing "path_join is file" play -e bundles=partial
  inventory=misspelt assert_restarts_nothing groups.nodes upgrade
  assert_restarts_nothing "not part of the release" play '-e package=$(echo forged/*_amd64.deb) -e release_key=release.pem'

  on node-1 systemctl enable hutong-keys
  assert_restarts_nothing "is-active hutong-keys" upgrade
  on node-1 systemctl disable hutong-keys

  on node-3 systemctl stop hutong
  assert_restarts_nothing "$(address node-3):8100" upgrade
  inventory=incomplete assert_restarts_nothing "FAILED - RETRYING" upgrade
  expect 0 "hutong $last_version " on node-1 hutong version
  play -e bundles=keys --limit node-3
  say "the playbook refuses bad input, restarts no node while another is down, and repairs that node"
}

test_playbook_upgrade() {
  local name
  start_polling
  upgrade | tee upgrade.out
  stop_polling

  for name in "${updated_machines[@]}"; do
    expect 0 "hutong $next " on "$name" "/proc/$(process_id "$name")/exe version"
  done

  expect 0 "[city]" eval "grep '^changed:' upgrade.out | tail -1"
  say "the playbook upgrades $last_version, and all $(on control 'wc -l <polls') verdicts meanwhile are right"
}

test_playbook_bundles() {
  local name served
  on control 'dpkg -i next/*_amd64.deb; cmp /usr/share/hutong/update.yml next/*-update.yml
    hutong province key rotate certificates --dir keys'
  start_polling
  play -e bundles=keys --limit nodes
  stop_polling

  for name in "${updated_nodes[@]}"; do
    served=$(on control "openssl s_client -connect $(address "$name"):8100 </dev/null | openssl x509")
    expect 0 "$served" on control cat "keys/nodes/$name/https.pem"
    expect 0 "" on "$name" 'test -z "$(find /tmp /home -name "*.tar" -o -name "*.deb")"'
  done

  on node-2 systemctl stop hutong
  on node-3 systemctl stop hutong
  play -e bundles=keys -e check=false --limit node-2,node-3
  eventually on control 'cd keys; hutong status --ready'
  say "the playbook installs bundles, and with check=false it starts a cluster that has no majority"
}

# start_polling starts a client of all three nodes. It writes one line for each verdict to the file "polls".
start_polling() {
  put control poll.sh <<END
export HUTONG_CACERT=keys/https-ca.pem
export HUTONG_NODE=https://$(address node-1):8100,https://$(address node-2):8100,https://$(address node-3):8100
until [ -e stop-polling ]; do
  if text=\$(hutong verify valid.txt 2>&1); then echo right; else echo "valid.txt: \$text"; fi
  text=\$(hutong verify revoked.txt 2>&1)
  if [[ \$? == 1 && \$text == *credential-revoked* ]]; then echo right; else echo "revoked.txt: \$text"; fi
  sleep 0.1
done >polls
END
  on control 'rm -f stop-polling polls; systemd-run --unit poll --same-dir -E HUTONG_LANG bash poll.sh'
  eventually on control grep right polls
}

stop_polling() {
  on control 'systemctl is-active poll; touch stop-polling'
  eventually on control '! systemctl is-active poll'
  expect 1 "" on control grep -vx right polls
}
