#!/usr/bin/env bash
# Software: BouncyCastle 1.72 (Debian libbcprov-java, libbcpkix-java and libbcutil-java 1.72-2), its two decryptors of PKCS#8 and its encryptor.
# Behaviour: 1. The provider has SM2 and SM4, yet neither decryptor opens an SM2 key that OpenSSL encrypted with SM4-CBC. The same key under AES opens.
#   2. With its default PRF, JceOpenSSLPKCS8EncryptorBuilder does not encode the passphrase as UTF-8, so OpenSSL cannot open its file under a
#   Chinese passphrase. With HMAC-SHA256 it does. An ASCII passphrase works with both, so tests do not show the difference.
# Affects: whoever hands SM2 key files between Java and OpenSSL, and picks SM4 or a Chinese passphrase because the keys are Chinese.
# Needs: Debian 12, apt-get, a JDK, openssl. Works in a temporary directory and installs nothing.
set -euo pipefail
version=1.72-2
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq libbc{prov,pkix,util}-java="$version" >/dev/null 2>&1 || { echo "BouncyCastle $version cannot be had: run apt-get update, or this release is gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
openssl genpkey -algorithm SM2 -out key.pem
for cipher in aes-128-cbc sm4-cbc; do openssl pkcs8 -topk8 -in key.pem -v2 $cipher -passout pass:secret -out $cipher.pem; done
cat >Probe.java <<'JAVA'
import java.io.*;
import java.security.*;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.openssl.*;
import org.bouncycastle.openssl.jcajce.*;
import org.bouncycastle.operator.InputDecryptorProvider;
import org.bouncycastle.pkcs.*;
import org.bouncycastle.pkcs.jcajce.*;

public class Probe {
    public static void main(String[] args) throws Exception {
        Provider bc = new org.bouncycastle.jce.provider.BouncyCastleProvider();
        Security.addProvider(bc);
        System.out.println(bc.getInfo() + " has " + javax.crypto.Cipher.getInstance("SM4/CBC/PKCS7Padding", bc).getAlgorithm());
        char[] secret = "secret".toCharArray();
        PrivateKeyInfo key = null;
        for (String cipher : new String[] {"aes-128-cbc", "sm4-cbc"}) {
            for (InputDecryptorProvider decryptor : new InputDecryptorProvider[] {
                    new JceOpenSSLPKCS8DecryptorProviderBuilder().setProvider(bc).build(secret), new JcePKCSPBEInputDecryptorProviderBuilder().setProvider(bc).build(secret)}) {
                try {
                    key = ((PKCS8EncryptedPrivateKeyInfo) new PEMParser(new FileReader(cipher + ".pem")).readObject()).decryptPrivateKeyInfo(decryptor);
                    System.out.println(cipher + ": opens");
                } catch (PKCSException e) {
                    System.out.println(cipher + ": " + e.getMessage());
                }
            }
        }
        for (String prf : new String[] {"default", "sha256"}) {
            for (String script : new String[] {"ascii", "chinese"}) {
                JceOpenSSLPKCS8EncryptorBuilder b = new JceOpenSSLPKCS8EncryptorBuilder(PKCS8Generator.AES_256_CBC).setProvider(bc);
                b.setPassword(script.equals("ascii") ? secret : "\u53e3\u4ee4".toCharArray());
                if (prf.equals("sha256")) b.setPRF(PKCS8Generator.PRF_HMACSHA256);
                try (JcaPEMWriter out = new JcaPEMWriter(new FileWriter(prf + "-" + script + ".pem"))) {
                    out.writeObject(new PKCS8Generator(key, b.build()));
                }
            }
        }
    }
}
JAVA
jars=root/usr/share/java
{
  java -cp $jars/bcprov.jar:$jars/bcpkix.jar:$jars/bcutil.jar Probe.java
  for file in {default,sha256}-{ascii,chinese}; do
    case $file in *ascii) passphrase=secret ;; *) passphrase=口令 ;; esac
    openssl pkey -in $file.pem -passin "pass:$passphrase" -noout 2>/dev/null && echo "$file: OpenSSL opens it" || echo "$file: OpenSSL cannot open it"
  done
} | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
BouncyCastle Security Provider v1.72 has SM4/CBC/PKCS7Padding
aes-128-cbc: opens
aes-128-cbc: opens
sm4-cbc: unable to read encrypted data: no key size for algorithm: 1.2.156.10197.1.104.2
sm4-cbc: unable to read encrypted data: unable to create InputDecryptor: invalid keyLength value
default-ascii: OpenSSL opens it
default-chinese: OpenSSL cannot open it
sha256-ascii: OpenSSL opens it
sha256-chinese: OpenSSL opens it
WANT
