package ofd

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const (
	fontFile  = "Doc_0/Res/font.ttf"
	photoFile = "Doc_0/Res/photo.jpg"
)

// installEmptyCache gives the test its own cache.
func installEmptyCache(t *testing.T, limit int) *cache {
	before := sharedCache
	t.Cleanup(func() { sharedCache = before })
	sharedCache = newCache(limit)
	return sharedCache
}

// pseudoRandomBytes returns n bytes that do not repeat.
func pseudoRandomBytes(n int, seed byte) []byte {
	data := make([]byte, n)
	x := uint32(seed) + 1
	for i := range data {
		x = x*1664525 + 1013904223
		data[i] = byte(x >> 24)
	}

	return data
}

// newLicenceOfHolder returns a document with a shared font and a personal photo.
func newLicenceOfHolder(t *testing.T, a *ofdtest.Authority, holder int) ofdtest.Files {
	t.Helper()
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}
	return ofdtest.Document("CZZTDM", fmt.Sprint("holder ", holder)).
		WithFile(fontFile, pseudoRandomBytes(5000, 0)).
		WithFile(photoFile, pseudoRandomBytes(3000, byte(holder))).
		Sign(t, ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: seal.Make(t)}})
}

func mustReadPackage(t *testing.T, file []byte) (*credential.Credential, *Package) {
	t.Helper()
	c, err := Read(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	return c, c.SealedDocument.(*sealedDocument).pkg
}

// pathsFromCache lists the files of a package that came from the cache.
func pathsFromCache(p *Package) (paths []string) {
	for i := range p.entries {
		if p.entries[i].isCached {
			paths = append(paths, p.entries[i].path)
		}
	}

	return paths
}

// Each licence has the same font, signer and seal maker, and its holder's own photo. Nothing is
// cached until the licences of three different holders have been seen. After that, the font and
// both certificates come from the cache, however the file is compressed, but the photo does not.
func TestCacheSharedParts(t *testing.T) {
	m := installEmptyCache(t, 1<<20)
	a := ofdtest.NewAuthority(t, "")
	next := newLicenceOfHolder(t, a, 3)
	first, _ := mustReadPackage(t, next.Zip(t))
	for i, holder := range []int{1, 1, 1, 2, 2, 3} {
		c, p := mustReadPackage(t, newLicenceOfHolder(t, a, holder).Zip(t))
		if got := pathsFromCache(p); len(got) > 0 {
			t.Fatalf("document %d: %v are known", i, got)
		}

		if n := len(m.certificates); n > 0 {
			t.Fatalf("document %d: %d certificates are known", i, n)
		}

		c.SealedDocument.CacheSharedParts()
	}

	for name, file := range map[string][]byte{"as before": next.Zip(t), "packed otherwise": next.ZipWithChecksums(t)} {
		c, p := mustReadPackage(t, file)
		if got := pathsFromCache(p); !slices.Equal(got, []string{"/" + fontFile}) {
			t.Errorf("%s: %v are known, want the font", name, got)
		}

		if c.Digest != first.Digest {
			t.Errorf("%s: the document has a different digest with the cache than without", name)
		}

		signer := a.Signer.Certificate
		maker := a.Maker.Certificate
		if m.findCertificate(signer.Raw) == nil {
			t.Errorf("%s: the signer's certificate is not cached", name)
			continue
		}

		if m.findCertificate(maker.Raw) == nil {
			t.Errorf("%s: the maker's certificate is not cached", name)
		}

		if len(m.certificates) != 2 {
			t.Errorf("%s: number of cached certificates = %v, want 2", name, len(m.certificates))
		}

		if c.Signer != m.findCertificate(signer.Raw).Certificate {
			t.Errorf("%s: the credential does not use the cached signer certificate", name)
		}
	}
}

// A file with the size and CRC of a cached file but different bytes is a miss.
func TestCacheComparesBytes(t *testing.T) {
	m := installEmptyCache(t, 1<<20)
	a := ofdtest.NewAuthority(t, "")

	// The licences of three holders share a font of 5,000 bytes, which puts it in the cache.
	for holder := range 3 {
		c, _ := mustReadPackage(t, newLicenceOfHolder(t, a, holder).Zip(t))
		c.SealedDocument.CacheSharedParts()
	}

	files := newLicenceOfHolder(t, a, 4)
	other := pseudoRandomBytes(5000, 9)
	file := files.WithFile(fontFile, other).Zip(t)
	_, p := mustReadPackage(t, file)
	altered := p.entries[p.indexByPath["/"+fontFile]]
	for _, k := range m.youngFiles { // simulate a CRC collision
		m.youngFiles[altered.key] = k
	}

	c, p := mustReadPackage(t, file)
	data, _ := p.File("/" + fontFile)
	if !bytes.Equal(data, other) {
		t.Error("File() does not return the altered font")
	}

	if len(pathsFromCache(p)) > 0 {
		t.Errorf("cached files = %v, want none", pathsFromCache(p))
	}

	found := c.SealedDocument.CheckSeals(credential.SealTrust{Now: ofdtest.Now, JudgeKey: ofdtest.AcceptWhileInForce})
	if !slices.ContainsFunc(found, func(f credential.SealFinding) bool { return f.Code == credential.ContentAltered }) {
		t.Errorf("CheckSeals = %v, want %s", found, credential.ContentAltered)
	}
}

// The cache admits a file or certificate once it has seen it for minHolders different holders.
// Cached certificates, cached bytes and candidates for admission all stay within their limits. A
// file that is looked up regularly is never evicted.
func TestCacheIsBounded(t *testing.T) {
	const (
		size  = 2000
		limit = 100_000
	)
	m := newCache(limit)
	newEntry := func(n int) *entry {
		e := &entry{data: pseudoRandomBytes(size, byte(n)), key: fileKey{size, uint32(n)}, isHashed: true}
		e.digest[0] = byte(n)
		e.digest[1] = byte(n >> 8)
		return e
	}

	matchAny := func(*cachedFile) bool { return true }
	for n := range maxCachedCertificates + 10 {
		for holder := range minHolders {
			m.observeCertificate(
				&sealcheck.Certificate{Certificate: &certs.Certificate{Raw: fmt.Append(nil, n)}},
				fmt.Sprint(holder),
			)
		}
	}

	if n := len(m.certificates); n == 0 || n > maxCachedCertificates {
		t.Errorf("%d certificates are held, want 1 to %d", n, maxCachedCertificates)
	}

	for n := range 1000 {
		for holder := range minHolders {
			m.observeFile(newEntry(n), fmt.Sprint(holder))
		}

		if m.findFile(fileKey{size, 0}, matchAny) == nil {
			t.Fatalf("after %d files the first is gone, which was asked for each time", n)
		}

		if held := (len(m.youngFiles) + len(m.oldFiles)) * size; held > limit {
			t.Fatalf("after %d files %d bytes are held, want at most %d", n, held, limit)
		}
	}

	if m.findFile(fileKey{size, 1}, matchAny) != nil {
		t.Error("the second file is still cached after a thousand others")
	}

	if m.findFile(fileKey{size, 999}, matchAny) == nil {
		t.Error("the last file is not cached")
	}

	for n := range maxCandidates + 10 {
		e := newEntry(n)
		e.digest[2] = byte(n >> 16)
		e.key.crc = uint32(n + 2000)
		m.observeFile(e, "one")
	}

	if len(m.holdersByCandidate) > maxCandidates {
		t.Errorf("%d files of one holder are counted, want at most %d", len(m.holdersByCandidate), maxCandidates)
	}
}
