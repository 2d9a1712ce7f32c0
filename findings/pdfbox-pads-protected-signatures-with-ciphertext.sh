#!/usr/bin/env bash
# Software: PDFBox 2.0.27 and iText 5.5.13.3 (Debian libpdfbox2-java and libitext5-java), with BouncyCastle 1.72.
# Behaviour: The space after a PDF signature's value is normally filled with zeros. If the file has an owner password, PDFBox leaves
#   non-zero bytes there, whereas iText still writes zeros. iText's own signed message has no signingTime, so in such a file the
#   signing time exists only as ciphertext in /M. BouncyCastle verifies all four signatures, but iText, opening the files
#   without a password, can read neither protected one, not even its own.
# Affects: verifiers that insist on zero padding, or that check signatures without decrypting. Such files open without a password.
# Needs: Debian 12, apt-get, a JDK, openssl. Works in a temporary directory and installs nothing.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
apt-get download -qq lib{pdfbox2,fontbox2}-java=2.0.27-2 libitext5-java=5.5.13.3-2 libcommons-logging-java=1.2-3 libbc{prov,pkix,util}-java=1.72-2 >/dev/null 2>&1 ||
	{ echo "the packages are unavailable: run apt-get update, or these releases are gone"; exit 2; }
for package in *.deb; do dpkg-deb -x "$package" root; done
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=signer -keyout key.pem -out signer.pem 2>/dev/null
openssl pkcs12 -export -inkey key.pem -in signer.pem -name signer -passout pass:secret -out signer.p12
cat >Probe.java <<'JAVA'
import com.itextpdf.text.pdf.*;
import com.itextpdf.text.pdf.security.*;
import java.io.*;
import java.security.*;
import java.security.cert.X509Certificate;
import java.util.*;
import org.apache.pdfbox.pdmodel.*;
import org.apache.pdfbox.pdmodel.encryption.*;
import org.apache.pdfbox.pdmodel.interactive.digitalsignature.PDSignature;
import org.bouncycastle.asn1.ASN1InputStream;
import org.bouncycastle.asn1.cms.CMSAttributes;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cms.*;
import org.bouncycastle.cms.jcajce.*;

public class Probe {
    public static void main(String[] args) throws Exception {
        Security.addProvider(new org.bouncycastle.jce.provider.BouncyCastleProvider());
        var store = KeyStore.getInstance(new File("signer.p12"), "secret".toCharArray());
        var key = (PrivateKey) store.getKey("signer", "secret".toCharArray());
        var certificate = (X509Certificate) store.getCertificate("signer");
        for (String kind : List.of("open", "protected")) {
            try (var document = new PDDocument()) {
                document.addPage(new PDPage());
                if (kind.equals("protected")) {
                    var policy = new StandardProtectionPolicy("owner", "", new AccessPermission());
                    policy.setEncryptionKeyLength(128);
                    policy.setPreferAES(true);
                    document.protect(policy);
                }

                document.save("blank.pdf");
            }

            var out = new ByteArrayOutputStream();
            try (var document = PDDocument.load(new File("blank.pdf"), "owner")) {
                var dictionary = new PDSignature();
                dictionary.setFilter(PDSignature.FILTER_ADOBE_PPKLITE);
                dictionary.setSubFilter(PDSignature.SUBFILTER_ADBE_PKCS7_DETACHED);
                dictionary.setSignDate(Calendar.getInstance());
                document.addSignature(dictionary);
                var range = document.saveIncrementalForExternalSigning(out);
                var messages = new CMSSignedDataGenerator();
                messages.addSignerInfoGenerator(new JcaSimpleSignerInfoGeneratorBuilder().build("SHA256withRSA", key, certificate));
                messages.addCertificate(new X509CertificateHolder(certificate.getEncoded()));
                range.setSignature(messages.generate(new CMSProcessableByteArray(range.getContent().readAllBytes())).getEncoded("DER"));
            }

            describe(kind + " PDFBox", out.toByteArray());

            out.reset();
            var stamper = PdfStamper.createSignature(new PdfReader("blank.pdf", "owner".getBytes()), out, '\0', null, true);
            MakeSignature.signDetached(stamper.getSignatureAppearance(), new BouncyCastleDigest(), new PrivateKeySignature(key, "SHA-256", "BC"),
                store.getCertificateChain("signer"), null, null, null, 0, MakeSignature.CryptoStandard.CMS);
            describe(kind + " iText", out.toByteArray());
        }
    }

    static void describe(String name, byte[] file) throws Exception {
        var fields = new PdfReader(file).getAcroFields();
        var field = fields.getSignatureNames().get(0);
        long[] range = fields.getSignatureDictionary(field).getAsArray(PdfName.BYTERANGE).asLongArray();
        var text = new String(file, "ISO-8859-1");
        var contents = new ByteArrayInputStream(HexFormat.of().parseHex(text, (int) range[1] + 1, (int) range[2] - 1));
        var signed = new CMSProcessableByteArray((text.substring(0, (int) range[1]) + text.substring((int) range[2])).getBytes("ISO-8859-1"));
        var message = new CMSSignedData(signed, new ASN1InputStream(contents).readObject().getEncoded());
        var signer = message.getSignerInfos().iterator().next();
        var verifier = new JcaSimpleSignerInfoVerifierBuilder().build(message.getCertificates().getMatches(null).iterator().next());
        String byIText;
        try {
            byIText = String.valueOf(fields.verifySignature(field).verify());
        } catch (RuntimeException e) {
            byIText = "unreadable";
        }

        byte[] padding = contents.readAllBytes();
        System.out.printf("%s: BouncyCastle %b, iText %s, zero padding %b, signingTime %b, readable /M %b%n", name, signer.verify(verifier), byIText,
            Arrays.equals(padding, new byte[padding.length]), signer.getSignedAttributes().get(CMSAttributes.signingTime) != null,
            text.matches("(?s).*/M ?\\(D:.*"));
    }
}
JAVA
java -cp "$(printf 'root/usr/share/java/%s.jar:' itext5 pdfbox2 fontbox2 commons-logging bcprov bcpkix bcutil)" Probe.java | tee seen
diff - seen <<'EXPECTED'
open PDFBox: BouncyCastle true, iText true, zero padding true, signingTime true, readable /M true
open iText: BouncyCastle true, iText true, zero padding true, signingTime false, readable /M true
protected PDFBox: BouncyCastle true, iText unreadable, zero padding false, signingTime true, readable /M false
protected iText: BouncyCastle true, iText unreadable, zero padding true, signingTime false, readable /M false
EXPECTED
