# Tests installing, upgrading and removing both package types on the 浙江 node from province.sh.

test_packages() {
  local rpm="rpm -U --nodeps" advice # Debian's packages are not in the database of rpm
  on others 'sha256sum /etc/hutong/* /etc/systemd/system/hutong.service.d/* >configuration.sums
    cp /usr/bin/hutong /usr/local/bin/
    sed s,/usr/bin/,/usr/local/bin/, /lib/systemd/system/hutong.service >hutong.service
    dpkg --purge hutong
    mv hutong.service /etc/systemd/system/
    systemctl enable --now hutong'
  expect 1 "Nothing was changed" on others "$rpm release/*.x86_64.rpm"
  expect 1 "Nothing was changed" on others 'dpkg -i release/*_amd64.deb 2>&1 | tee refusal'
  on others 'test ! -e /usr/bin/hutong; systemctl is-active hutong'
  advice=$(on others grep "'systemctl disable'" refusal)
  on others "$advice"
  say "both packages refuse a manual installation and say what to do"
  test_lifecycle _amd64.deb "dpkg -i" "dpkg --purge"
  test_lifecycle .x86_64.rpm "$rpm" "rpm -e"
}

# test_lifecycle SUFFIX INSTALL REMOVE
test_lifecycle() {
  local running='/proc/$(systemctl show -P MainPID hutong)/exe version'
  on others "$2 release/*$1; systemctl enable hutong; systemctl restart hutong"
  on others 'cmp /usr/share/doc/hutong/copyright release/*-linux-amd64.notices.txt'
  on others 'cmp /usr/share/hutong/hutong-client.jar release/*-client.jar'
  on others 'systemctl cat hutong-sync'
  verdicts others "$zhejiang"

  expect 0 "is still running the previous version" on others "$2 next/*$1"
  expect 0 "hutong $version " on others "$running"
  on others 'systemctl is-enabled hutong; systemctl restart hutong; systemctl reload hutong'
  expect 0 "hutong $next " on others "$running"
  verdicts others "$zhejiang"

  on others "$3 hutong"
  expect 1 "" on others pgrep -x hutong
  on others 'test -z "$(find /usr /etc/systemd -name "hutong*" ! -name hutong.service.d | tee /dev/stderr)"
    sha256sum -c configuration.sums; test -s /var/lib/hutong/data/identity.json'
  say "${1##*.}: installed, started, upgraded and removed; keys and data are preserved"
}
