package ofd_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
)

// measureVerifyCost returns the work charged for opening and verifying a file, out of a ten-second
// budget.
func measureVerifyCost(t *testing.T, file []byte) budget.Work {
	t.Helper()
	b := budget.New(10*budget.Second, nil)
	p, err := ofd.Open(file, b)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := p.Verify(sealcheck.TrustOptions{}); err != nil {
		t.Fatal(err)
	}

	return 10*budget.Second - b.Remaining()
}

// A file in a package is charged once, even if many others name it. Here 1 or 16 signature lists
// name the same four files, each with the given number of XML elements.
func TestReadOnce(t *testing.T) {
	const elements = 20_000
	one := measureVerifyCost(t, costly.OFD(t, 1, elements))
	sixteen := measureVerifyCost(t, costly.OFD(t, 16, elements))
	if one < 4*elements*budget.CostPerElement || sixteen > one+one/4 {
		t.Errorf("a file of 4 signatures costs %d, one that names them 16 times %d", one, sixteen)
	}
}

// All parts of a package share one budget. Exhausting it gives no partial result.
func TestCostlyFile(t *testing.T) {
	const signatureLists, elementsPerSignature = 1, 199_000
	file := costly.OFD(t, signatureLists, elementsPerSignature)
	if _, err := ofd.Read(file, budget.New(budget.Second/2, nil)); !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("Read with too little = %v, want %v", err, budget.ErrExhausted)
	}
}

// Entries that share a local header are rejected before their data is searched repeatedly.
func TestSharedHeaders(t *testing.T) {
	const entries = 2000
	file := zipUncompressed(ofdtest.Files{{Name: "OFD.xml", Data: make([]byte, 1<<20)}})
	at := bytes.Index(file, []byte("PK\x01\x02"))
	end := bytes.Index(file, []byte("PK\x05\x06"))
	one := bytes.Clone(file[at:end])
	clear(file[18:26]) // without local sizes, a streaming reader searches for the end

	// Repeat the only entry of the central directory, and write a matching end record.
	file = append(bytes.Clone(file[:at]), bytes.Repeat(one, entries)...)
	file = append(file, "PK\x05\x06\x00\x00\x00\x00"...)
	file = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(file, entries), entries)
	file = binary.LittleEndian.AppendUint32(
		binary.LittleEndian.AppendUint32(file, uint32(entries*len(one))),
		uint32(at),
	)
	file = append(file, 0, 0)
	b := budget.New(budget.Second, nil)
	_, err := ofd.Open(file, b)
	if want := "malformed: entries overlap at offset 0"; err == nil || err.Error() != want {
		t.Errorf("Open() = %v, want %q", err, want)
	}

	if b.Remaining() < budget.Second/2 {
		t.Errorf("remaining budget = %d, want at least %d", b.Remaining(), budget.Second/2)
	}
}
