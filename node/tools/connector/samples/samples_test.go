package samples_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/samples"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const firstType, secondType = "11100000000013127D001", "11100000000013338W012"

var bureau = trusttest.AuthorityCode("310000", 1)

// A store is a table in CSV and the folder of its files.
type store struct {
	t         *testing.T
	ca        ofdtest.Identity
	dir, rows string
	serial    int
}

func newStore(t *testing.T) *store {
	return &store{t: t, ca: ofdtest.NewRootCA(t, "CA"), dir: t.TempDir()}
}

func (s *store) newSeal() ofdtest.Value {
	now := trust.TimeOf(time.Now())
	template := certs.Template{CommonName: "示例局", NotBefore: now - 2*trusttest.Day, NotAfter: now + trusttest.Day}
	return ofdtest.Value{Form: ofdtest.FormMessage, Signer: s.ca.Issue(s.t, template), Time: now - trusttest.Day}
}

func (s *store) writeFile(content []byte) (path string) {
	s.serial++
	path = filepath.Join(s.dir, fmt.Sprint("张三-", s.serial))
	trusttest.Must(0, os.WriteFile(path, content, 0o600))
	return path
}

func (s *store) addRow(authority, licenceID, status, changed, path string) {
	s.rows += fmt.Sprintf("%s,%s,%s,%s,%s\n", authority, licenceID, status, changed, path)
}

func (s *store) newIdentifier(licenceType string) string {
	s.serial++
	return trusttest.Must(identifier.NewLicence(licenceType, bureau, fmt.Sprint(s.serial), 1)).Text()
}

func (s *store) addLicence(seal ofdtest.Value, licenceType, status, changed string) {
	id := s.newIdentifier(licenceType)
	document := ofdtest.Document("证照标识", id, "证照类型代码", licenceType)
	s.addRow(bureau, id, status, changed, s.writeFile(document.Sign(s.t, ofdtest.SignOptions{Value: seal}).Zip(s.t)))
}

func (s *store) sealPDF() []byte {
	page := pdfbuild.New(pdfbuild.Page{Lines: []string{"permit"}})
	return pdftest.Seal(s.t, page, pdftest.SignatureSpec{Value: s.newSeal()}).Data
}

func (s *store) collect(dir string) (samples.Result, error) {
	return samples.Collect(s.t.Context(), samples.Config{
		Source:       source.File{Content: strings.NewReader("authority,identifier,status,changed,sample\n" + s.rows)},
		Dir:          dir,
		StatusByWord: map[string]statuslog.Status{"作废": statuslog.StatusRevoked},
		Zone:         trust.ChinaZone,
		OnRead:       func(_, _ uint64) {},
		OnSample:     func(_, _ uint64) {},
	})
}

func listFiles(dir string) (paths []string) {
	trusttest.Must(0, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}

		return err
	}))

	return paths
}

func TestOneSampleForEachSealAndType(t *testing.T) {
	s := newStore(t)
	usualSeal := s.newSeal()
	s.addLicence(s.newSeal(), firstType, "有效", "2026-01-02") // the newest row is always read
	for range 60 {
		s.addLicence(usualSeal, firstType, "有效", "2026-01-01")
	}

	s.addLicence(usualSeal, secondType, "在用", "")
	for _, status := range []string{"吊销", "已注销", "作废"} {
		s.addLicence(s.newSeal(), secondType, status, "")
	}

	dir := t.TempDir()
	result := trusttest.Must(s.collect(dir))
	if result.Copied != 3 || result.Wanted != 0 {
		t.Errorf("Collect() = %+v, want 3 copied and none wanted", result)
	}

	if want := 33 + 1; result.FilesRead > want {
		t.Errorf("FilesRead = %d, want at most %d", result.FilesRead, want)
	}

	for _, path := range listFiles(dir) {
		if filepath.Dir(path) != bureau || strings.Contains(path, "张三") {
			t.Errorf("a sample is named %s, want a new name in the folder %s", path, bureau)
		}
	}

	if got := trusttest.Must(s.collect(dir)).Copied; got != 0 {
		t.Errorf("the second run copied %d files, want 0", got)
	}
}

func TestOnlyIntactSealedFilesAreCopied(t *testing.T) {
	s := newStore(t)
	altered := []byte(strings.Replace(string(s.sealPDF()), "%PDF-1.", "%PDF-2.", 1))
	paths := []string{
		s.writeFile([]byte("password")),
		s.writeFile(altered),
		s.writeFile(append(s.sealPDF(), "password"...)),
		s.writeFile(append([]byte("password"), s.sealPDF()...)),
		s.dir,
		os.DevNull,
		filepath.Join(s.dir, "absent"),
	}
	for _, path := range paths {
		s.addRow(bureau, s.newIdentifier(firstType), "有效", "", path)
	}

	dir := t.TempDir()
	if got := trusttest.Must(s.collect(dir)).Unusable; got != len(paths) {
		t.Errorf("Unusable = %d, want %d", got, len(paths))
	}

	if got := listFiles(dir); !slices.Equal(got, []string{samples.WantedFile}) {
		t.Fatalf("the folder has %v, want only %s", got, samples.WantedFile)
	}

	got := string(trusttest.Must(os.ReadFile(filepath.Join(dir, samples.WantedFile))))
	if strings.Count(got, "\n") != 2 {
		t.Errorf("%s = %q, want the headings and one licence", samples.WantedFile, got)
	}
}

func TestNothingIsWrittenOutsideTheFolder(t *testing.T) {
	s := newStore(t)
	parent := t.TempDir()
	dir := filepath.Join(parent, "samples")
	trusttest.Must(0, os.Mkdir(dir, 0o700))
	s.addRow("..", "", "有效", "", s.writeFile(s.sealPDF()))
	trusttest.Must(s.collect(dir))
	if got := listFiles(parent); len(got) != 1 || filepath.Dir(got[0]) != "samples" {
		t.Errorf("files = %v, want one in samples", got)
	}

	outside := t.TempDir()
	trusttest.Must(0, os.Symlink(outside, filepath.Join(dir, bureau)))
	s.addRow(bureau, "", "有效", "", s.writeFile(s.sealPDF()))
	if _, err := s.collect(dir); err == nil || len(listFiles(outside)) > 0 {
		t.Errorf("Collect() = %v and wrote %v through a link, want an error and no file", err, listFiles(outside))
	}
}

func TestExportedFileIsNoLongerWanted(t *testing.T) {
	s := newStore(t)
	id := s.newIdentifier(firstType)
	s.addRow(bureau, id, "有效", "", "")
	s.addRow(bureau, s.newIdentifier(secondType), "有效", "", "")

	dir := t.TempDir()
	document := ofdtest.Document("证照标识", id, "证照类型代码", firstType)
	content := document.Sign(t, ofdtest.SignOptions{Value: s.newSeal()}).Zip(t)
	trusttest.Must(0, os.WriteFile(filepath.Join(dir, "exported.ofd"), content, 0o600))
	if got := trusttest.Must(s.collect(dir)).Wanted; got != 1 {
		t.Errorf("Wanted = %d, want only the second type", got)
	}
}
