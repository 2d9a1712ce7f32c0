#!/usr/bin/env bash
# Looks for known vulnerabilities in the versions of Go and of the modules that a release contains, and prints a statement of the result.
#
#   deploy/release/vulnerabilities.sh            fails if it finds one that vulnerabilities.txt does not list
#   deploy/release/vulnerabilities.sh --record   writes the statement to vulnerabilities.txt, which build.sh adds to the release
#
# The statement is committed because the database changes, and one commit must always give the same release. It lists every report
# about a linked module, whether or not Hutong calls the affected code, so that only a change of versions makes it stale.
set -euo pipefail
[[ $# -eq 0 || $* == --record ]] || { echo "usage: vulnerabilities.sh [--record]" >&2; exit 2; }
cd "$(dirname "$0")/../.."
. deploy/release/environment.sh
scanner=golang.org/x/vuln/cmd/govulncheck@v1.11.0
recorded=deploy/release/vulnerabilities.txt
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# member prints the named string member of the JSON on standard input, and fails if it is missing.
member() { sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" | grep .; }

# find_database sets database, address and modified. It leaves database empty if none is reachable.
find_database() {
  database=
  if curl -fsS --max-time 10 -o "$work/index" https://vuln.go.dev/index/db.json 2>/dev/null; then
    database=https://vuln.go.dev address=https://vuln.go.dev
    modified=$(member modified <"$work/index")
  elif go -C "$work" mod download -json golang.org/x/vulndb@latest >"$work/module"; then
    # The database is generated from this module. Its entries have no dates there, and a module proxy may have an old commit.
    database=file://$(member Dir <"$work/module")/data/osv
    address="data/osv in the Go module golang.org/x/vulndb@$(member Version <"$work/module")"
    modified=$(member Time <"$(member Info <"$work/module")")
    grep -rq '"name": "stdlib"' "${database#file://}" || { echo "vulnerabilities.sh: $address has no entry about Go" >&2; exit 1; }
  fi
}

statement() {
  local code=0
  echo "Known vulnerabilities in Go and in the modules that Hutong uses 互通所用的 Go 及各模块的已知漏洞"
  checked_versions
  find_database
  if [ -z "$database" ]; then
    echo "NOT CHECKED 未检查: no vulnerability database was reachable 无法访问任何漏洞库"
    return
  fi
  echo "Database 漏洞库: $address"
  echo "Database modified 漏洞库更新时间: $modified"
  echo "Scanner 扫描工具: $scanner"
  echo "Later reports are not covered. A finding does not say that Hutong calls the affected code."
  echo "此后公布的漏洞不在检查范围内。列出某个漏洞，不表示互通调用了受影响的代码。"
  echo
  GOBIN=$work go install "$scanner" # `go run` would replace the exit code
  GOOS=linux "$work/govulncheck" -db "$database" -scan package -show verbose ./cmd/hutong ./cmd/hutong-sdf || code=$?
  [[ $code -eq 0 || $code -eq 3 ]] # 3 means findings
}

findings() { sed -n 's/^Vulnerability #[0-9]*: //p' "$1" | sort; }

statement >"$work/statement"
cat "$work/statement"
[ $# -eq 0 ] || cp "$work/statement" "$recorded"
new=$(comm -23 <(findings "$work/statement") <(findings "$recorded") | xargs)
[ -z "$new" ] || { echo "vulnerabilities.sh: $recorded does not list $new; update the affected modules, or accept the findings with --record" >&2; exit 1; }
