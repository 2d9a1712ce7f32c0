# Simulates the first hour of an operator in 上海, whose key directory is on the machine
# "workstation". The machine "others" acts as both the coordinator and 浙江.
nodes=(node1 node2 node3)

test_first_hour() {
  boot workstation "${nodes[@]}" pudong others
  local started=$SECONDS
  install_packages
  on workstation "hutong province init 310000 --host $(address node1),$(address node2),$(address node3) --allow $(address workstation)/32,$(address pudong)/32"
  carry workstation request.json others
  found_federation
  carry others national/national.json workstation
  on workstation hutong province join national.json
  on workstation hutong use hutong.profile
  install_bundle node1 node-1
  install_bundle node2 node-2
  install_bundle node3 node-3 --data-dir /srv/disk
  on node3 'mountpoint /srv/disk; test -s /srv/disk/data/identity.json; test ! -e /var/lib/hutong/data'
  on workstation "hutong status --wait 60s
    hutong province node add pudong https://$(address pudong):8100 --mirror
    hutong province publish --yes"
  install_bundle pudong pudong
  verdicts workstation "--cacert https-ca.pem --node https://$(address pudong):8100"
  say "three nodes and a mirror run after $((SECONDS - started)) s"
  monitor
  rehearse_restore
  update_bundles

  local node api
  for node in "${nodes[@]}"; do
    api=https://$(address "$node"):8100
    verdicts workstation "--node $api"
    expect 0 "<html" on workstation curl -fsS --cacert https-ca.pem "$api/console/"
  done
  for node in node1 node3 pudong; do eventually bare "$node" hutong doctor; done
  eventually on workstation hutong doctor
  eventually on others "cd keys; hutong status | grep '310000.* fresh'"
  eventually expect 0 ',"3"]' query 'sum(up)'
  eventually expect 0 '"result":[]' query 'ALERTS{alertstate="firing"}'
  say "the restored and updated nodes judge another province's credentials, serve the console and are monitored"
}

# install_packages checks the release with the commands of docs/operate/install.md first.
install_packages() {
  local name
  put workstation release.pem <release.pem
  sed -n '/^openssl dgst/,/^```/p' "$here/../../docs/operate/install.md" | sed '$d' | put workstation check.sh
  expect 0 "Verified OK" on workstation bash -e check.sh
  for name in "${machines[@]}"; do on "$name" 'dpkg -i release/*_amd64.deb'; done
}

# install_bundle MACHINE NAME [FLAG...]
install_bundle() {
  carry workstation "$2.tar" "$1"
  on "$1" "HUTONG_PASSPHRASE=$(on workstation hutong province pack --show-passphrase "$2") hutong node install $2.tar ${*:3}"
}

found_federation() {
  local authority=113300000024200847 type=11100000000013338W011
  zhejiang="--cacert keys/https-ca.pem --node https://$(address others):8100"
  on others "hutong national init --dir national test
    hutong province init 330000 --dir keys --host $(address others) --signed-configuration
    hutong national admit --dir national request.json
    hutong national admit --dir national keys/request.json
    for i in 1 2; do hutong national sign --dir national --key national/keys/national-\$i.pem --yes; done
    hutong issuer init --dir police --province 330000 --authority $authority --name police
    cd keys
    hutong province join ../national/national.json
    HUTONG_PASSPHRASE=\$(hutong province pack --show-passphrase) hutong node install node-1.tar
    hutong province anchor import ../police/issuer.json --type $type --interval 0
    hutong province access add police --authority $authority --out ../police/hutong.profile
    hutong status --wait 60s
    hutong province publish --yes
    cd ../police
    export XDG_CONFIG_HOME=\$PWD
    hutong use hutong.profile
    hutong issuer issue $type --claim 姓名=张三 >../valid.txt
    hutong issuer issue $type --claim 姓名=李四 >../revoked.txt
    hutong issuer revoke ../revoked.txt"
  carry others valid.txt workstation
  carry others revoked.txt workstation
}

monitor() {
  put workstation /etc/prometheus/prometheus.yml <<END
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [/usr/share/hutong/rules.yml]
scrape_configs:
  - job_name: hutong
    scheme: https
    tls_config: {ca_file: https-ca.pem}
    static_configs: [{targets: ["$(address node1):8100", "$(address node2):8100", "$(address node3):8100"]}]
END
  on workstation 'install -m 644 https-ca.pem /etc/prometheus/; systemctl restart prometheus'
}

# rehearse_restore works as root, with a backup that only root can read.
rehearse_restore() {
  local node
  on workstation 'hutong backup save first.backup; hutong backup inspect first.backup'
  for node in "${nodes[@]}"; do
    carry workstation first.backup "$node"
    bare "$node" 'systemctl stop hutong
      for data in /var/lib/hutong/data /srv/disk/data; do [ ! -e $data ] || mv $data /root/rehearsal; done
      chmod 600 first.backup; hutong backup restore first.backup'
  done
  for node in "${nodes[@]}"; do on "$node" systemctl start hutong; done
  on workstation 'hutong status --ready --wait 120s; hutong status loss --acknowledge; hutong province publish --yes'
  say "a backup is restored"
}

# update_bundles installs new certificates. The machines remember their passphrase and their disk.
update_bundles() {
  local i served
  on workstation hutong province key rotate certificates
  for i in 1 2 3; do
    carry workstation node-$i.tar node$i
    bare node$i hutong node install node-$i.tar
    on workstation hutong status --ready --wait 60s
    served=$(on workstation "openssl s_client -connect $(address node$i):8100 </dev/null | openssl x509")
    expect 0 "$served" on workstation cat nodes/node-$i/https.pem
  done
  on node3 test ! -e /var/lib/hutong/data
  say "a second bundle updates each node"
}

# verdicts MACHINE FLAGS requires the right verdicts on the two credentials of 浙江.
verdicts() {
  eventually on "$1" hutong verify valid.txt "$2"
  eventually expect 1 credential-revoked on "$1" hutong verify revoked.txt "$2"
}

query() { on workstation "curl -fsS localhost:9090/api/v1/query --data-urlencode 'query=$1'"; }

test_alert() {
  eventually expect 0 "$(address node3):8100" query 'ALERTS{alertname="HutongNodeDown",alertstate="firing"}'
  say "a stopped node raises an alert"
}
