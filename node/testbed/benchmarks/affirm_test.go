//go:build release && !baseline

package benchmarks

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkAffirmFolder measures how many files per second `hutong issuer affirm` takes from a folder
// of OFD files with identifiers, and from a folder of as many PDFs of the same size and with the same
// seal. Each iteration writes new files. ofd/pdf is the median ratio of the two rates.
func BenchmarkAffirmFolder(b *testing.B) {
	s := startConnectorSite(b, config.Rate{PerSecond: 200, Burst: 400})
	archive := &archiveWriter{sealer: s.publishSealer(b)}

	home := s.Clusters[0]
	leader := trusttest.Must(home.WaitForLeader(b.Context()))
	follower := home.Nodes[(slices.Index(home.Nodes, leader)+1)%len(home.Nodes)]
	for _, c := range []struct {
		role         string
		node         *localnet.Node
		pictureBytes int
	}{
		{"leader", leader, 3000},
		{"follower", follower, 3000},
		{"leader", leader, 50_000},
	} {
		b.Run(fmt.Sprintf("node=%s/picture=%d", c.role, c.pictureBytes), func(b *testing.B) {
			s.homeNode = c.node
			archive.pictureBytes = c.pictureBytes

			var ofdRates, pdfRates, ratios []float64
			for b.Loop() {
				ofdRate := s.measureAffirmRate(b, ".ofd", archive.nextOFD)
				pdfRate := s.measureAffirmRate(b, ".pdf", archive.nextPDF)
				ofdRates = append(ofdRates, ofdRate)
				pdfRates = append(pdfRates, pdfRate)
				ratios = append(ratios, ofdRate/pdfRate)
			}

			b.ReportMetric(float64(archive.ofdBytes), "ofd-B")
			b.ReportMetric(float64(len(archive.nextPDF(b))), "pdf-B")
			b.ReportMetric(median(ofdRates), "ofd-files/s")
			b.ReportMetric(median(pdfRates), "pdf-files/s")
			b.ReportMetric(median(ratios), "ofd/pdf")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// measureAffirmRate affirms a new folder of the files that seal returns, and returns files per second.
func (s *connectorSite) measureAffirmRate(b *testing.B, extension string, seal func(testing.TB) []byte) float64 {
	fileCount := shortOr(3, 10_000)
	dir := b.TempDir()
	defer os.RemoveAll(dir)

	for i := range fileCount {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i, extension)), seal(b), 0o600); err != nil {
			b.Fatal(err)
		}
	}

	syscall.Sync() // or writing the folder back would delay the nodes' commits

	affirm := runToEnd(b, s.newIssuerCommand(b.Context(), s.token, "affirm", dir, "--expires=长期", "-o=json"))
	if err := checkAffirmed(affirm.stdout, fileCount); err != nil {
		b.Fatal(err)
	}

	return float64(fileCount) / affirm.wallTime.Seconds()
}

// publishSealer publishes the trust lists. The first authority has no connector, must list its
// licences, and makes its own seal.
func (s *connectorSite) publishSealer(b *testing.B) *sealer {
	owner := s.authorities[0]
	anchors := s.Provinces[sample.Code].NewAnchors
	anchor := &anchors[slices.IndexFunc(anchors, func(a list.Anchor) bool { return a.ID == owner.ID })]
	anchor.Formats = append(slices.Clip(anchor.Formats), ofd.Format, pdf.Format)
	anchor.Roles = append(slices.Clip(anchor.Roles), list.RoleSealMaker)
	anchor.StatusCoverage.PositiveSince = anchor.StatusCoverage.Since
	publishLists(b, s.Federation)

	signer := ofdtest.Identity{Certificate: owner.Certificate, Key: owner.Key}
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     signer,
		Signers:   [][]byte{signer.Certificate.Raw},
		CreatedAt: signer.Certificate.NotBefore,
		NotBefore: signer.Certificate.NotBefore,
		NotAfter:  signer.Certificate.NotAfter,
	}

	return &sealer{
		issuer: owner,
		value:  ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(b), Time: now()},
	}
}

// An archiveWriter seals files that all differ. Each has a picture of its own, such as a portrait.
type archiveWriter struct {
	*sealer
	pictureBytes int
	serial       int
	ofdBytes     int // the size of the last OFD file
	paddingBytes int // what gives a PDF that size
}

func (w *archiveWriter) nextOFD(tb testing.TB) []byte {
	w.serial++
	licence := trusttest.Must(identifier.NewLicence(propertyTitleType, w.issuer.Code, fmt.Sprint(w.serial), 1))
	files := ofdtest.Document("ZZBS", licence.Text(), "有效期截止日期", "20991231")
	files = files.WithFile("Doc_0/Res/picture.jpg", randomBytes(w.pictureBytes, 0xff))
	file := files.Sign(tb, ofdtest.SignOptions{Value: w.value}).Zip(tb)
	w.ofdBytes = len(file)
	return file
}

func (w *archiveWriter) nextPDF(tb testing.TB) []byte {
	w.serial++
	page := pdfbuild.Page{Lines: []string{fmt.Sprint(w.serial)}, PaddingBytes: w.paddingBytes}
	file := pdftest.Seal(tb, pdfbuild.New(page), pdftest.SignatureSpec{Value: w.value}).Data
	w.paddingBytes = max(0, w.paddingBytes+w.ofdBytes-len(file))
	return file
}
