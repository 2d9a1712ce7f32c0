package ofd_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Open never panics, agrees with a streaming reader, and nothing passes under an unrelated authority.
func FuzzOpen(f *testing.F) {
	a := ofdtest.NewAuthority(f, "")
	stranger := ofdtest.NewAuthority(f, "")
	for _, form := range []string{ofdtest.FormV1, ofdtest.FormV4, ofdtest.FormMessage, ofdtest.FormBare} {
		f.Add(ofdtest.Document("ZZBH", "1").Sign(f, ofdtest.SignOptions{Value: newSignedValue(f, a, form)}).Zip(f))
	}

	f.Add(zipUncompressed(ofdtest.Document()))
	f.Add(zipWithUnlistedEntry(len(ofdtest.Document())))
	f.Fuzz(func(t *testing.T, file []byte) {
		p, err := ofd.Open(file, nil)
		if err != nil {
			return
		}

		assertStreamingReaderAgrees(t, file, p)
		r, err := p.Verify(trustOnly(stranger))
		if err == nil && r.Outcome() == sealcheck.Passed {
			t.Error("passed under an authority that signed nothing")
		}
	})
}

// FuzzXML feeds the XML files, which a fuzzer of zip files hardly reaches.
func FuzzXML(f *testing.F) {
	a := ofdtest.NewAuthority(f, "")
	files := ofdtest.Document("ZZBS", "1.2.156.3005.2.x", "ZZBFRQ", "2024-01-01").Sign(f, ofdtest.SignOptions{
		Value: newSignedValue(f, a, ofdtest.FormBare),
	})
	names := []string{"OFD.xml", "Doc_0/Signs/Signatures.xml", "Doc_0/Signs/Sign_0/Signature.xml"}
	for i, name := range names {
		f.Add(i, files.Data(name))
	}

	trustOpts := trustOnly(ofdtest.NewAuthority(f, ""))
	f.Fuzz(func(t *testing.T, which int, data []byte) {
		p, err := ofd.Open(zipUncompressed(files.WithFile(names[uint(which)%3], data)), nil)
		if err != nil {
			t.Fatal(err)
		}

		if r, err := p.Verify(trustOpts); err == nil && r.Outcome() == sealcheck.Passed {
			t.Error("passed under an authority that signed nothing")
		}
	})
}
