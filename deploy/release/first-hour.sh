#!/usr/bin/env bash
set -euo pipefail
umask 077
province=${1:?} desk=${2:?} nodes=("${3:?}" "${4:?}" "${5:?}")
on() { ssh "root@${nodes[$1 - 1]}" "$2"; }
apis=("${nodes[0]}:8101" "${nodes[1]}:8102" "${nodes[2]}:8103")
all=("${apis[@]/#/--node=https://}")

# 1. 校验并安装 Check and install (Kylin, openEuler: rpm -U)
openssl dgst -sm3 -verify release.pem -sigopt distid:1234567812345678 -signature release/SM3SUMS.sig release/SM3SUMS
package=$(basename release/hutong_*_"$(dpkg --print-architecture)".deb)
(cd release && grep -Fx "$(openssl dgst -sm3 -r "$package")" SM3SUMS)
dpkg -i "release/$package"
for i in 1 2 3; do on $i 'cat >hutong.deb && dpkg -i hutong.deb' <"release/$package"; done
on 1 'hutong self-test'

# 2. 生成密钥，把 keys/request.json 交给国家协调方 Make keys; send keys/request.json to the coordinator
hutong province init "$province" --dir keys --host "${nodes[0]},${nodes[1]},${nodes[2]}"
until [ -f national.json ] && [ -f "$province-ca.pem" ]; do sleep 1; done
hutong province join national.json --dir keys

# 3. 控制台的 HTTPS 和令牌 HTTPS and a token for the console
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 730 -subj /CN=hutong -keyout keys/api.key -out keys/api.crt \
  -addext "subjectAltName=IP:${nodes[0]},IP:${nodes[1]},IP:${nodes[2]}" -addext basicConstraints=critical,CA:FALSE
sed -i '/^api:/a\  tls: {certificate: api.crt, key: api.key}' keys/node-?.yaml
hutong province access add operator --out - --dir keys --operator >operator.token
export HUTONG_CACERT=$PWD/keys/api.crt HUTONG_NODE=https://${apis[0]}

# 4. 启动节点 Start the nodes
hutong province pack --dir keys --out packed --allow "$desk/32"
for i in 1 2 3; do
  hutong province pack --show-passphrase --dir keys | on $i 'hutong-passphrase seal node'
  (cd packed/node-$i && tar -c --owner hutong --group hutong -- *) | on $i 'tar -xC /etc/hutong && systemctl enable --now hutong'
done
rm -r packed
hutong status "${all[@]}" --wait 60s

# 5. 加入联邦 Join the federation
curl -fsS --retry 5 --cacert keys/api.crt -H 'Content-Type: application/json' --data-binary @national.json "$HUTONG_NODE/v1/national-list"
hutong province list sign --dir keys --key keys/keys/list-1.pem --yes
hutong province publish --yes --dir keys
hutong status --ready "${all[@]}" --wait 60s

# 6. 告警 Alerts
install -m 644 keys/api.crt /etc/prometheus/hutong.crt
install --backup=numbered -m 644 /dev/stdin /etc/prometheus/prometheus.yml <<END
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [/usr/share/hutong/rules.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ["localhost:9093"]}]}]}
scrape_configs:
  - job_name: hutong
    scheme: https
    tls_config: {ca_file: hutong.crt}
    static_configs: [{targets: ["${apis[0]}", "${apis[1]}", "${apis[2]}"]}]
END
systemctl enable prometheus
systemctl restart prometheus

# 7. 备份，并在投入使用前演练恢复 Back up, and rehearse a restore before anybody depends on the cluster
hutong backup save --token-file operator.token first.backup
hutong backup inspect first.backup
for i in 1 2 3; do
  on $i 'systemctl stop hutong && cd /var/lib/hutong && mv data rehearsal && install -o hutong -m 600 /dev/stdin first.backup' <first.backup
  on $i 'cd /var/lib/hutong && runuser -u hutong -- hutong backup restore --config /etc/hutong/node.yaml first.backup'
done
for i in 1 2 3; do on $i 'systemctl start hutong'; done
hutong status --ready "${all[@]}" --wait 120s
for i in 1 2 3; do on $i 'cd /var/lib/hutong && rm -r rehearsal first.backup'; done
echo "$HUTONG_NODE/console/"
