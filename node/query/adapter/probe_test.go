package adapter

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/query"
)

func signPDF(t *testing.T, signers ...ofdtest.Identity) []byte {
	file := pdftest.Document()
	for _, signer := range signers {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
	}

	return file.Data
}

func TestProbeAcceptsASecondKeyAndSaysSo(t *testing.T) {
	first := ofdtest.NewRootCA(t, "First key")
	for want, file := range map[bool][]byte{
		false: signPDF(t, first),
		true:  signPDF(t, first, ofdtest.NewRootCA(t, "Second key")),
	} {
		_, isSignedAgain, err := readIntactFile(t.Context(), new(query.Query), CopyResponse{File: file}, nil)
		if err != nil || isSignedAgain != want {
			t.Errorf("readIntactFile() = %t, %v, want %t, nil", isSignedAgain, err, want)
		}
	}
}

func TestProbeGivesTheVerdictsReason(t *testing.T) {
	signed := signPDF(t, ofdtest.NewRootCA(t, "Authority"))
	for want, file := range map[string][]byte{
		": file-rewritten": pdftest.SimulateResave(signed),
		": unsigned":       pdftest.Document().Data,
		"changed after sealing: signature-invalid":   pdftest.AlterPageText(signed),
		"added after sealing: changed-after-sealing": append(signed, "% a watermark\n"...),
	} {
		_, _, err := readIntactFile(t.Context(), new(query.Query), CopyResponse{File: file}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("readIntactFile() = %v, want an error with %q", err, want)
		}
	}
}

// Anybody who can break the first key can add the second signature.
func TestProbeRefusesASecondKeyAfterAWeakOne(t *testing.T) {
	weakValue := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRSAIdentity(t, "Short key", 1024)}
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: weakValue})
	file = pdftest.Seal(
		t,
		file,
		pdftest.SignatureSpec{Value: ofdtest.Value{Signer: ofdtest.NewRootCA(t, "Second key")}},
	)

	if _, _, err := readIntactFile(t.Context(), new(query.Query), CopyResponse{File: file.Data}, nil); err == nil {
		t.Error("readIntactFile() = nil, want an error")
	}
}
