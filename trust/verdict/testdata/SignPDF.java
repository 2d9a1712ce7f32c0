// Signs a PDF with PDFBox and BouncyCastle, for TestPDFTools. It makes its own keys and
// certificates, and writes to the working directory:
//   ALGORITHM-{root,signer,stamper}.der, for SM2 and RSA
//   ALGORITHM-{plain,direct,stamped,twice}.pdf: with signed attributes, without them,
//     with a timestamp, and signed twice
//   unsigned.pdf, and from SM2-plain.pdf: saved.pdf, updated.pdf and encrypted.pdf
//   protected-{pdfbox,itext}.pdf: given an owner password, and then signed with SM2 by that library
// The argument is the time of signing, in seconds since 1970.
import com.itextpdf.text.pdf.PdfName;
import com.itextpdf.text.pdf.PdfReader;
import com.itextpdf.text.pdf.PdfStamper;
import com.itextpdf.text.pdf.security.ExternalBlankSignatureContainer;
import com.itextpdf.text.pdf.security.MakeSignature;
import java.io.*;
import java.math.BigInteger;
import java.nio.file.*;
import java.security.*;
import java.security.spec.ECGenParameterSpec;
import java.util.*;
import org.apache.pdfbox.pdmodel.*;
import org.apache.pdfbox.pdmodel.encryption.*;
import org.apache.pdfbox.pdmodel.interactive.digitalsignature.PDSignature;
import org.bouncycastle.asn1.*;
import org.bouncycastle.asn1.cms.Attribute;
import org.bouncycastle.asn1.cms.AttributeTable;
import org.bouncycastle.asn1.cms.CMSAttributes;
import org.bouncycastle.asn1.cms.Time;
import org.bouncycastle.asn1.gm.GMObjectIdentifiers;
import org.bouncycastle.asn1.nist.NISTObjectIdentifiers;
import org.bouncycastle.asn1.pkcs.PKCSObjectIdentifiers;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.*;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.cms.*;
import org.bouncycastle.cms.jcajce.JcaSignerInfoGeneratorBuilder;
import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.bouncycastle.operator.*;
import org.bouncycastle.operator.jcajce.*;
import org.bouncycastle.tsp.*;
import org.bouncycastle.util.CollectionStore;

public class SignPDF {
    static Date when;

    record Party(boolean sm2, KeyPair keys, X509CertificateHolder certificate) {
        ContentSigner signer() throws Exception {
            return new JcaContentSignerBuilder(sm2 ? "SM3withSM2" : "SHA256withRSA")
                .setProvider("BC")
                .build(keys.getPrivate());
        }

        SignerInfoGenerator generator(boolean direct) throws Exception {
            var time = new AttributeTable(new Attribute(CMSAttributes.signingTime, new DERSet(new Time(when))));
            return new JcaSignerInfoGeneratorBuilder(digests())
                .setDirectSignature(direct)
                .setSignedAttributeGenerator(new DefaultSignedAttributeTableGenerator(time))
                .build(signer(), certificate);
        }
    }

    static DigestCalculatorProvider digests() throws Exception {
        return new JcaDigestCalculatorProviderBuilder().setProvider("BC").build();
    }

    static Party party(String algorithm, String role, Party root) throws Exception {
        boolean sm2 = algorithm.equals("SM2");
        var generator = sm2 ? KeyPairGenerator.getInstance("EC", "BC") : KeyPairGenerator.getInstance("RSA");
        if (sm2) {
            generator.initialize(new ECGenParameterSpec("sm2p256v1"));
        } else {
            generator.initialize(2048);
        }

        var keys = generator.generateKeyPair();
        var name = new X500Name("CN=" + algorithm + " " + role);
        long years = 2 * 365 * 86_400_000L;
        var draft = new JcaX509v3CertificateBuilder(
            root == null ? name : root.certificate.getSubject(),
            new BigInteger(64, new SecureRandom()),
            new Date(when.getTime() - years),
            new Date(when.getTime() + years),
            name,
            keys.getPublic());
        draft.addExtension(Extension.basicConstraints, true, new BasicConstraints(root == null));
        draft.addExtension(
            Extension.keyUsage, true, new KeyUsage(root == null ? KeyUsage.keyCertSign : KeyUsage.digitalSignature));
        if (role.equals("stamper")) {
            draft.addExtension(Extension.extendedKeyUsage, true, new ExtendedKeyUsage(KeyPurposeId.id_kp_timeStamping));
        }

        var certificate = draft.build((root == null ? new Party(sm2, keys, null) : root).signer());
        Files.write(Path.of(algorithm + "-" + role + ".der"), certificate.getEncoded());
        return new Party(sm2, keys, certificate);
    }

    static CMSSignedData stamp(CMSSignedData message, Party stamper) throws Exception {
        var info = message.getSignerInfos().iterator().next();
        var digest = stamper.sm2 ? GMObjectIdentifiers.sm3 : NISTObjectIdentifiers.id_sha256;
        var requests = new TimeStampRequestGenerator();
        requests.setCertReq(true);
        var request =
            requests.generate(digest, MessageDigest.getInstance(digest.getId(), "BC").digest(info.getSignature()));
        var tokens = new TimeStampTokenGenerator(
            stamper.generator(false),
            digests().get(new AlgorithmIdentifier(digest)),
            new ASN1ObjectIdentifier("1.2.3"));
        tokens.addCertificates(new CollectionStore<>(List.of(stamper.certificate)));
        var token = tokens.generate(request, BigInteger.ONE, when).toCMSSignedData().toASN1Structure();
        var unsigned =
            new AttributeTable(new Attribute(PKCSObjectIdentifiers.id_aa_signatureTimeStampToken, new DERSet(token)));
        return CMSSignedData.replaceSigners(
            message, new SignerInformationStore(SignerInformation.replaceUnsignedAttributes(info, unsigned)));
    }

    static CMSSignedData signBytes(InputStream range, Party signer, boolean direct) throws Exception {
        var messages = new CMSSignedDataGenerator();
        messages.addSignerInfoGenerator(signer.generator(direct));
        messages.addCertificate(signer.certificate);
        return messages.generate(new CMSProcessableByteArray(range.readAllBytes()), false);
    }

    // Like iText's own messages, this one has no signingTime attribute.
    static void signWithIText(String from, String to, Party signer) throws Exception {
        var container = new ExternalBlankSignatureContainer(PdfName.ADOBE_PPKLITE, PdfName.ADBE_PKCS7_DETACHED) {
            @Override
            public byte[] sign(InputStream range) throws GeneralSecurityException {
                try {
                    return signBytes(range, signer, true).getEncoded();
                } catch (Exception e) {
                    throw new GeneralSecurityException(e);
                }
            }
        };
        try (var out = new FileOutputStream(to)) {
            var stamper = PdfStamper.createSignature(new PdfReader(from, "owner".getBytes()), out, '\0', null, true);
            MakeSignature.signExternalContainer(stamper.getSignatureAppearance(), container, 2048);
        }
    }

    static void sign(String from, String to, Party signer, boolean direct, Party stamper) throws Exception {
        try (var document = PDDocument.load(new File(from)); var out = new FileOutputStream(to)) {
            var dictionary = new PDSignature();
            dictionary.setFilter(PDSignature.FILTER_ADOBE_PPKLITE);
            dictionary.setSubFilter(PDSignature.SUBFILTER_ADBE_PKCS7_DETACHED);
            var date = Calendar.getInstance(TimeZone.getTimeZone("GMT+8"));
            date.setTime(when);
            dictionary.setSignDate(date);
            document.addSignature(dictionary);
            var range = document.saveIncrementalForExternalSigning(out);
            var message = signBytes(range.getContent(), signer, direct);
            range.setSignature((stamper == null ? message : stamp(message, stamper)).getEncoded());
        }
    }

    public static void main(String[] arguments) throws Exception {
        Security.addProvider(new BouncyCastleProvider());
        when = new Date(Long.parseLong(arguments[0]) * 1000);
        try (var document = new PDDocument()) {
            document.addPage(new PDPage());
            try (var page = new PDPageContentStream(document, document.getPage(0))) {
                page.addRect(72, 72, 200, 100);
                page.stroke();
            }

            document.save("unsigned.pdf");

            var policy = new StandardProtectionPolicy("owner", "", new AccessPermission());
            policy.setEncryptionKeyLength(128);
            policy.setPreferAES(true);
            document.protect(policy);
            document.save("protected.pdf");
        }

        for (var algorithm : List.of("SM2", "RSA")) {
            var root = party(algorithm, "root", null);
            var signer = party(algorithm, "signer", root);
            sign("unsigned.pdf", algorithm + "-plain.pdf", signer, false, null);
            sign("unsigned.pdf", algorithm + "-direct.pdf", signer, true, null);
            sign("unsigned.pdf", algorithm + "-stamped.pdf", signer, false, party(algorithm, "stamper", root));
            sign(algorithm + "-plain.pdf", algorithm + "-twice.pdf", signer, false, null);
            if (signer.sm2) {
                sign("protected.pdf", "protected-pdfbox.pdf", signer, false, null);
                signWithIText("protected.pdf", "protected-itext.pdf", signer);
            }
        }

        var signed = new File("SM2-plain.pdf");
        try (var document = PDDocument.load(signed); var out = new FileOutputStream("updated.pdf")) {
            document.getDocumentCatalog().setLanguage("zh-CN");
            document.getDocumentCatalog().getCOSObject().setNeedToBeUpdated(true);
            document.saveIncremental(out);
        }

        try (var document = PDDocument.load(signed)) {
            document.save("saved.pdf");
        }

        try (var document = PDDocument.load(signed)) {
            document.protect(new StandardProtectionPolicy("owner", "", new AccessPermission()));
            document.save("encrypted.pdf");
        }
    }
}
