package sealcheck_test

import (
	"bytes"
	stdasn1 "encoding/asn1"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

var document = []byte("the signed bytes of a document")

// read parses a value with padding, over content in two parts.
func read(t testing.TB, value, content []byte) *sealcheck.Signature {
	t.Helper()
	s, err := sealcheck.Read(append(slices.Clip(value), make([]byte, 9)...), eseal.NewContent(nil, content[:5], content[5:]), 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// outcome returns the worse of the steps signature and content.
func outcome(s *sealcheck.Signature, t sealcheck.Trust) sealcheck.Outcome {
	s = s.Verify(t, false)
	signature, checked := s.Step(sealcheck.StepSignature)
	content, _ := s.Step(sealcheck.StepContent)
	if !checked {
		signature = sealcheck.Unknown
	}
	return max(signature, content)
}

// checkShape wants an outcome for the document. An accepted value must fail over other bytes, and any other must stay unknown.
func checkShape(t *testing.T, name string, value []byte, want sealcheck.Outcome) {
	t.Helper()
	if s := read(t, value, document); outcome(s, sealcheck.Untrusted()) != want {
		t.Errorf("%s: %v, want %v", name, s.Verify(sealcheck.Untrusted(), false).Checks, want)
	}
	if want == sealcheck.Passed {
		want = sealcheck.Failed
	}
	if got := outcome(read(t, value, bytes.ToUpper(document)), sealcheck.Untrusted()); got != want {
		t.Errorf("%s over other bytes: %v, want %v", name, got, want)
	}
}

func shapes(t testing.TB) map[string][]byte {
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	z := a.Signer.Certificate.SM2Key().Z()
	withZ := sm3.Sum(z[:], document)
	all := map[string][]byte{}
	for name, v := range map[string]ofdtest.Value{
		"seal":                         {Form: ofdtest.V4},
		"seal with Z":                  {Form: ofdtest.V4, DataHash: withZ[:], Property: "[0 5 9 25]"},
		"seal with Z and a time stamp": {Form: ofdtest.V4, DataHash: withZ[:], Stamp: &ofdtest.Stamp{By: a.Maker, Time: ofdtest.Signed}},
		"message":                      {Form: ofdtest.Message},
		"message with attributes":      {Form: ofdtest.Message, Attributes: true},
		"message with a digest":        {Form: ofdtest.Message, AttachedDigest: true},
		"message with both":            {Form: ofdtest.Message, AttachedDigest: true, Attributes: true},
	} {
		v.Signer, v.Seal = a.Signer, seal
		all[name] = v.Make(t, document)
	}
	return all
}

func TestShapes(t *testing.T) {
	for name, value := range shapes(t) {
		checkShape(t, name, value, sealcheck.Passed)
		if _, err := sealcheck.Read(append(value, 0, 1), eseal.NewContent(nil, document), 0, nil); err == nil {
			t.Errorf("%s: Read accepts padding that is not zero", name)
		}
	}
}

// The plain digest costs one pass over the content, and the digest with Z a second one.
func TestContentIsHashedOnce(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	large, z := make([]byte, 1<<20), a.Signer.Certificate.SM2Key().Z()
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker}.Make(t)
	for withZ, sum := range map[bool]trust.Digest{false: sm3.Sum(large), true: sm3.Sum(z[:], large)} {
		value := ofdtest.Value{Form: ofdtest.V4, Signer: a.Signer, Seal: seal, DataHash: sum[:]}.Make(t, nil)
		b := budget.New(budget.Work(len(large)*3/2)*budget.Byte, nil)
		if _, err := sealcheck.Read(value, eseal.NewContent(b, large[:100], large[100:]), 0, b); (err != nil) != withZ {
			t.Errorf("digest with Z %v: Read = %v on the budget of one pass", withZ, err)
		}
	}
}

// A workshop runs OpenSSL in a directory that has the document.
type workshop struct {
	*testing.T
	dir string
}

func newWorkshop(t *testing.T) workshop {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("no openssl on PATH; this test reads what it signs")
	}
	w := workshop{t, t.TempDir()}
	w.write("document", document)
	return w
}

func (w workshop) write(name string, data []byte) {
	if err := os.WriteFile(filepath.Join(w.dir, name), data, 0o600); err != nil {
		w.Fatal(err)
	}
}

func (w workshop) run(args string) []byte {
	w.Helper()
	var messages bytes.Buffer
	c := exec.CommandContext(w.Context(), "openssl", strings.Fields(args)...)
	c.Dir, c.Stderr = w.dir, &messages
	out, err := c.Output()
	if err != nil {
		w.Fatalf("openssl %s: %v: %s", args, err, &messages)
	}
	return out
}

func TestOpenSSLSigns(t *testing.T) {
	w := newWorkshop(t)
	w.run("req -x509 -newkey rsa:2048 -nodes -subj /CN=long -keyout long.key -out long.pem")
	w.run("req -x509 -newkey rsa:1024 -nodes -subj /CN=short -keyout short.key -out short.pem")
	w.write("sha256", w.run("dgst -sha256 -binary document"))
	w.write("sha1", w.run("dgst -sha1 -binary document"))
	const long = "-signer long.pem -inkey long.key -md sha256 "
	for options, want := range map[string]sealcheck.Outcome{
		long + "-in document":                                       sealcheck.Passed,
		long + "-in document -noattr":                               sealcheck.Passed,
		long + "-in document -keyid -certfile short.pem":            sealcheck.Passed,
		long + "-in document -nodetach -stream":                     sealcheck.Passed, // BER
		long + "-in sha256 -nodetach -noattr":                       sealcheck.Passed,
		long + "-in sha1 -nodetach":                                 sealcheck.Unknown,
		long + "-in document -keyopt rsa_padding_mode:pss":          sealcheck.Unknown,
		"-signer long.pem -inkey long.key -md sha1 -in document":    sealcheck.Unknown,
		"-signer short.pem -inkey short.key -in document -noattr":   sealcheck.Unknown,
		"-signer short.pem -inkey short.key -md sha1 -in document ": sealcheck.Unknown,
	} {
		value := w.run("cms -sign -binary -outform DER " + options)
		checkShape(t, options, value, want)
		s := read(t, value, document)
		if got := s.Credential("PDF").Algorithm; s.Unusable() != nil || (got == string(certs.RS256)) != (want == sealcheck.Passed) {
			t.Errorf("%s: algorithm %s, unusable: %v", options, got, s.Unusable())
		}
		if got := outcome(s, sealcheck.Trust{}); got != sealcheck.Unknown {
			t.Errorf("%s without a grant of RSA: %v, want unknown", options, got)
		}
	}
}

// withStamp returns a message of ofdtest with a time stamp as an unsigned attribute. It uses indefinite lengths, as streaming signers do.
func withStamp(t *testing.T, message []byte, stamp func(signature []byte) []byte) []byte {
	v, err := eseal.ParseValue(message)
	if err != nil {
		t.Fatal(err)
	}
	_, signature := v.Stamp()
	var rebuild func(element []byte, depth int) []byte
	rebuild = func(element []byte, depth int) []byte {
		var outer, last stdasn1.RawValue
		_, err := stdasn1.Unmarshal(element, &outer)
		for rest := outer.Bytes; len(rest) > 0 && err == nil; {
			rest, err = stdasn1.Unmarshal(rest, &last)
		}
		if err != nil {
			t.Fatal(err)
		}
		if depth == 0 { // SignerInfo
			attribute := der.Sequence(der.OID(1, 2, 840, 113549, 1, 9, 16, 2, 14), der.Set(stamp(signature)))
			return der.Sequence(outer.Bytes, der.Tagged(1, attribute))
		}
		return slices.Concat([]byte{element[0], 0x80}, bytes.TrimSuffix(outer.Bytes, last.FullBytes), rebuild(last.FullBytes, depth-1), []byte{0, 0})
	}
	return rebuild(message, 4)
}

const stamperConfig = `[tsa]
default_tsa = t
[t]
serial = serial
signer_digest = sha256
default_policy = 1.2.3
digests = sha1, sha256, sm3
`

func TestTimeStampAttribute(t *testing.T) {
	w, a := newWorkshop(t), ofdtest.NewAuthority(t, "")
	w.write("tsa.cnf", []byte(stamperConfig))
	w.run("req -x509 -newkey rsa:2048 -nodes -subj /CN=tsa -keyout tsa.key -out tsa.pem -addext extendedKeyUsage=critical,timeStamping")
	stamper, err := certs.Parse(w.run("x509 -in tsa.pem -outform DER"))
	if err != nil {
		t.Fatal(err)
	}
	byOpenSSL := func(digest string, more ...byte) func([]byte) []byte {
		return func(signature []byte) []byte {
			w.write("signature", slices.Concat(signature, more))
			w.run("ts -query -data signature -cert -out query -" + digest)
			return w.run("ts -reply -config tsa.cnf -queryfile query -signer tsa.pem -inkey tsa.key -token_out")
		}
	}
	bySM2 := func(value []byte) []byte { return ofdtest.Stamp{By: a.Maker, Time: ofdtest.Signed}.Make(t, value) }
	message := ofdtest.Value{Form: ofdtest.Message, Signer: a.Signer, Attributes: true}.Make(t, document)
	for name, c := range map[string]struct {
		stamp func([]byte) []byte
		rsa   bool
		want  sealcheck.Code
	}{
		"SM2":                      {bySM2, false, sealcheck.CodeStamped},
		"RSA":                      {byOpenSSL("sha256"), true, sealcheck.CodeStamped},
		"RSA with an SM3 imprint":  {byOpenSSL("sm3"), true, sealcheck.CodeStamped},
		"RSA without a grant":      {byOpenSSL("sha256"), false, sealcheck.CodeStampNotCounted},
		"a SHA-1 imprint":          {byOpenSSL("sha1"), true, sealcheck.CodeStampNotCounted},
		"no token":                 {func([]byte) []byte { return der.Sequence(der.Int(1)) }, true, sealcheck.CodeStampNotCounted},
		"over a different message": {byOpenSSL("sha256", 0), true, sealcheck.CodeStampInvalid},
	} {
		value := withStamp(t, message, c.stamp)
		checkShape(t, name, value, sealcheck.Passed)
		s := read(t, value, document).Verify(sealcheck.Trust{
			Now: trust.TimeOf(time.Now().Add(time.Hour)), RSA: c.rsa,
			TimeStamper: func(_ trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
				if named(stamper) {
					return stamper
				}
				return a.Maker.Certificate
			},
		}, false)
		if !s.Has(c.want) || (s.Stamped != 0) != (c.want == sealcheck.CodeStamped) {
			t.Errorf("%s: stamped %v with %v, want %s", name, s.Stamped, s.Checks, c.want)
		}
	}
}

// TestConformanceValuesOfPDFs reads the signed values that other programs put into PDFs.
func TestConformanceValuesOfPDFs(t *testing.T) {
	ranges := regexp.MustCompile(`/ByteRange\s*\[\s*0\s+(\d+)\s+(\d+)\s+(\d+)`)
	for _, name := range []string{
		"real/sm2sign", "real/rsasign", "files/sealed-pdf/seal-z-digest-no-form", "files/sealed-pdf/seal-plain-digest", "files/sealed-pdf/cms-sm2",
		"files/sealed-pdf/cms-sm2-twice", "files/sealed-pdf/cms-sm2-digest-inside", "files/sealed-pdf/cms-rsa-no-attributes",
	} {
		file, err := os.ReadFile(filepath.Join(conformance.Dir(t), "..", "cases", name+".pdf"))
		if err != nil {
			t.Skipf("no such case: %v", err)
		}
		found := ranges.FindAllSubmatch(file, -1)
		if len(found) == 0 {
			t.Errorf("%s has no byte range", name)
		}
		for _, m := range found {
			number := func(i int) int { n, _ := strconv.Atoi(string(m[i])); return n }
			value, _ := hex.DecodeString(string(file[number(1)+1 : number(2)-1]))
			s := read(t, value, slices.Concat(file[:number(1)], file[number(2):][:number(3)]))
			if outcome(s, sealcheck.Untrusted()) != sealcheck.Passed {
				t.Errorf("%s: %v, want signature and content to pass", name, s.Verify(sealcheck.Untrusted(), false).Checks)
			}
			if token, over := s.Parsed.Stamp(); token != nil {
				if stamp, err := eseal.ParseTimeStamp(token); err != nil || !stamp.Covers(over) {
					t.Errorf("%s: its time stamp is not read (%v), or covers something else", name, err)
				}
			}
		}
	}
}

// FuzzRead checks that no value passes for two different contents.
func FuzzRead(f *testing.F) {
	for _, value := range shapes(f) {
		f.Add(value)
		f.Add(slices.Concat([]byte{0x30, 0x80}, value[4:], []byte{0, 0, 0}))
	}
	f.Add(ofdtest.Value{Form: ofdtest.Message, Signer: ofdtest.NewRSA(f, "signer", 2048)}.Make(f, document))
	f.Fuzz(func(t *testing.T, value []byte) {
		passes := func(content []byte) bool {
			b := budget.New(budget.Second, nil)
			s, err := sealcheck.Read(value, eseal.NewContent(b, content), 0, b)
			if err != nil || s.Unusable() != nil {
				return false
			}
			s.Credential("PDF")
			sealcheck.Parties([]*sealcheck.Signature{s.Verify(sealcheck.Untrusted(), false)}, 0, nil)
			return outcome(s, sealcheck.Untrusted()) == sealcheck.Passed
		}
		if passes(document) && passes(document[1:]) {
			t.Error("one value passes for two contents")
		}
	})
}
