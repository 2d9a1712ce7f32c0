# OpenSSL as the state's PKI: root NAME, ca NAME ISSUER, sign NAME ISSUER (NAME.csr), revoke NAME ISSUER REASON, crl ISSUER FILE [OPTION...]
set -e
what=$1 name=$2 by=$3 id=distid:1234567812345678
authority() {
	openssl genpkey -algorithm SM2 -out "$name.key"
	openssl req -x509 -new -config /dev/null -key "$name.key" -sm3 -sigopt $id -days 365 -subj "/C=CN/CN=$name" -out "$name.pem" \
		-addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign "$@"
	: >"$name.index"
	printf '[ca]\ndefault_ca=d\n[d]\ndatabase=%s.index\ncertificate=%s.pem\nprivate_key=%s.key\ndefault_md=sm3\ndefault_crl_days=30\n' "$name" "$name" "$name" >"$name.cnf"
}
case $what in
root) authority ;;
ca) authority -CA "$by.pem" -CAkey "$by.key" ;;
sign)
	echo keyUsage=critical,digitalSignature >leaf.cnf
	openssl x509 -req -in "$name.csr" -vfyopt $id -CA "$by.pem" -CAkey "$by.key" -sm3 -sigopt $id -days 300 -extfile leaf.cnf -out "$name.pem" ;;
revoke) openssl ca -config "$by.cnf" -revoke "$name.pem" -crl_reason "$4" ;;
crl) shift 3; openssl ca -config "$name.cnf" -gencrl -sigopt $id -out "$by" "$@" ;;
esac
