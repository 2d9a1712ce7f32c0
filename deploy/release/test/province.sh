# Runs first-hour.sh for 上海 on the machine "desk". The machine "others" plays the coordinator and 浙江, whose node is installed by hand.

test_first_hour() {
  boot desk node1 node2 node3 others
  local started=$SECONDS operator i api
  put desk release.pem <release.pem
  put desk first-hour.sh <"$here/first-hour.sh"
  on desk bash first-hour.sh 310000 "$(address desk) $(address node1) $(address node2) $(address node3)" >first-hour.log 2>&1 &
  operator=$!
  until grep -qs request.json first-hour.log; do
    kill -0 $operator
    sleep 0.5
  done
  on desk cat keys/request.json | put others request.json
  found_federation
  on others cat national/national.json | put desk national.json
  on others cat national/certificates/310000-ca.pem | put desk 310000-ca.pem
  wait $operator
  say "the first hour took $((SECONDS - started)) s"

  for i in 1 2 3; do
    api=https://$(address node$i):810$i
    verdicts desk "--cacert keys/api.crt --node $api"
    expect 0 "<html" on desk curl -fsS --cacert keys/api.crt "$api/console/"
    expect 0 '"role":"operator"' on desk curl -fsS --cacert keys/api.crt -X POST '-H "Authorization: Bearer $(cat operator.token)"' "$api/v1/session"
  done
  eventually on others "hutong status $zhejiang | grep '310000.* fresh'"
  eventually expect 0 ',"3"]' query 'sum(up)'
  expect 0 '"result":[]' query 'ALERTS{alertstate="firing"}'
  say "the restored nodes judge another province's credentials, serve the console and are monitored"
}

found_federation() {
  local authority=113300000024200847 type=11100000000013338W011 file
  zhejiang="--node http://$(address others):8101"
  sed s,/usr/bin/,/usr/local/bin/, "$here/../hutong.service" | put others /etc/systemd/system/hutong.service
  put others /etc/systemd/system/hutong-passphrase.service <"$here/../hutong-passphrase.service"
  on others "install release/hutong-*-linux-amd64 /usr/local/bin/hutong
    hutong national init --dir national test
    hutong province init 330000 --dir keys --nodes 1 --host $(address others)
    hutong national admit --dir national request.json
    hutong national admit --dir national keys/request.json
    hutong national sign --dir national --key national/keys/national-1.pem --yes
    hutong national sign --dir national --key national/keys/national-2.pem --yes
    hutong province join national/national.json --dir keys
    hutong issuer init --dir police --province 330000 --id police --authority $authority --name police
    hutong province anchor import --interval 0 --dir keys police/issuer.json --type $type
    hutong province list sign --dir keys --key keys/keys/list-1.pem --yes
    export HUTONG_TOKEN=\$(hutong province access add police --out - --dir keys --authority $authority)
    hutong province pack --dir keys --out packed
    useradd --system hutong
    cp -r packed/node-1 /etc/hutong
    chown -R hutong: /etc/hutong
    hutong province pack --show-passphrase --dir keys | install -D -o hutong -m 400 /dev/stdin /run/hutong/passphrase
    systemctl enable --now hutong
    hutong status $zhejiang --wait 60s
    hutong national sign --dir national national/national.json $zhejiang
    hutong province publish --yes --dir keys $zhejiang
    hutong issuer issue $type --dir police --claim 姓名=张三 >valid.txt
    hutong issuer issue $type --dir police --claim 姓名=李四 >revoked.txt
    hutong issuer revoke --dir police $zhejiang revoked.txt"
  for file in valid.txt revoked.txt; do on others cat $file | put desk $file; done
}

# verdicts MACHINE FLAGS requires the right verdicts on the two credentials of 浙江.
verdicts() {
  eventually on "$1" hutong verify valid.txt "$2"
  expect 1 credential-revoked on "$1" hutong verify revoked.txt "$2"
}

query() { on desk "curl -fsS localhost:9090/api/v1/query --data-urlencode 'query=$1'"; }

test_alert() {
  eventually expect 0 :8103 query 'ALERTS{alertname="HutongNodeDown",alertstate="firing"}'
  say "a stopped node raises an alert"
}
