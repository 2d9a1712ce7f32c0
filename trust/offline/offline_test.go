package offline

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// world is an exported registry: two national lists, and a valid, a revoked and a suspended credential.
type world struct {
	lines                    []bundle.Line
	pin, second              trust.Digest
	good, revoked, suspended string
	placed                   [2]string // credentials in a status list: valid, revoked
	issuer, stranger         *trusttest.Authority
	listed                   trust.Time // when the status list was issued
}

const (
	province trust.Province = "310000"

	credentialType = "11310000000000000X001"
	statusList     = "https://status.example/1"
)

// statusListOf returns the line of a status list in which place 1 is revoked.
func statusListOf(issued trust.Time, change func(*tokenstatus.List), signer *trusttest.Authority) (bundle.Line, error) {
	l := &tokenstatus.List{Address: statusList, Issued: issued, TTL: time.Hour, Bits: 2, Packed: make([]byte, 4)}
	l.Set(1, tokenstatus.Invalid)
	if change != nil {
		change(l)
	}
	raw, err := l.JWT(tokenstatus.SM2Signer(signer.Key))
	return bundle.Line{StatusList: &bundle.StatusList{Province: province, Token: raw}}, err
}

var shared = trusttest.Must(newWorld())

func newWorld() (*world, error) {
	federation := trusttest.NewWorld(trusttest.Config{})
	p := federation.Admit(province)
	federation.Admit("330000")
	w := new(world)
	w.issuer = p.AddAuthority(trusttest.Grant{ID: "issuer-01", Types: []string{credentialType}})
	w.stranger = p.AddAuthority(trusttest.Grant{ID: "issuer-02", Types: []string{credentialType}, Operated: true})
	w.pin, w.second = federation.NextNational(nil).Digest, federation.NextNational(nil).Digest
	var handles [3]trusttest.Handle
	for i, text := range []*string{&w.good, &w.revoked, &w.suspended} {
		*text, handles[i] = w.issuer.Issue()
	}
	for i := range w.placed {
		status, err := strictjson.ReadValue(fmt.Appendf(nil, `{"status_list":{"idx":%d,"uri":%q}}`, i, statusList))
		if err != nil {
			return nil, err
		}
		token, err := sdjwt.Issue(rand.Reader, sdjwt.Contents{
			Province: province, Anchor: w.issuer.ID, Type: credentialType, Authority: w.issuer.Code, Handle: trusttest.Handle{byte(i + 1)}, Issued: now() - 60, Expires: now() + 1e7,
			Open: []strictjson.Member{{Name: "status", Value: status}},
		}, w.issuer.Key)
		if err != nil {
			return nil, err
		}
		w.placed[i] = string(token)
	}
	p.NextList(func(l *list.List) {
		a := &l.Anchors[0]
		a.Formats, a.StatusLists = append(a.Formats, sdjwt.Format), []list.StatusList{{URI: statusList}}
	})
	p.Append(now(), w.issuer.NextBatch(trusttest.Event(handles[1], statuslog.StatusRevoked), trusttest.Event(handles[2], statuslog.StatusSuspended)))
	dispute := statuslog.DisputeEvent(statuslog.HandleSubject(handles[0][:]), true)
	dispute.Effective = now()
	batch := statuslog.Batch{Province: province, Authority: statuslog.DisputeAuthority, Operator: true, Number: 1, Time: now(), Events: []statuslog.Event{dispute}}
	p.Append(now(), trusttest.Must(batch.Sign(p.OperatorKey())))
	return w, w.carry(federation, p)
}

// carry exports the province as a node does.
func (w *world) carry(federation *trusttest.World, p *trusttest.Province) error {
	w.lines = append(w.lines, bundle.Line{Header: &bundle.Header{Version: bundle.FormatVersion, Province: province, Exported: now()}})
	for _, raw := range federation.Raws() {
		w.lines = append(w.lines, bundle.Line{NationalList: raw})
	}
	head := p.NextHead(now(), nil)
	for i, leaf := range p.Leaves { // one a line: a log may be spread over several
		w.lines = append(w.lines, bundle.Line{Update: &bundle.Update{
			Province: province, Head: head.Raw, List: p.Lists[0].Raw, From: uint64(i), Leaves: [][]byte{leaf}, Last: i == len(p.Leaves)-1,
		}})
	}
	w.listed = now()
	l, err := statusListOf(w.listed, nil, w.issuer)
	w.lines = append(w.lines, l)
	return err
}

// file returns the lines as a file, after change; each line's copy may be written to.
func (w *world) file(change func([]bundle.Line) []bundle.Line) []byte {
	lines := make([]bundle.Line, len(w.lines))
	for i, l := range w.lines {
		if l.Update != nil {
			u := *l.Update
			l.Update = &u
		}
		lines[i] = l
	}
	if change != nil {
		lines = change(lines)
	}
	var b bytes.Buffer
	for i := range lines {
		b.Write(append(trusttest.Must(lines[i].Marshal()), '\n'))
	}
	fmt.Fprintf(&b, `{"end":{"lines":%d}}`+"\n", len(lines))
	return b.Bytes()
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

func TestJudge(t *testing.T) {
	c, err := Read(bytes.NewReader(shared.file(nil)), shared.pin, now())
	if err != nil || len(c.Refused) > 0 || !c.Whole || c.Province != province {
		t.Fatalf("Read = %+v, %v, want a whole copy", c, err)
	}
	const hour = 60 * 60
	for _, r := range []struct {
		name, text string
		q          verdict.Input
		want       verdict.Result
		code       verdict.Code
	}{
		{"good", shared.good, verdict.Input{Now: now()}, verdict.Valid, ""},
		{"revoked", shared.revoked, verdict.Input{Now: now()}, verdict.Invalid, verdict.CredentialRevoked},
		{"suspended", shared.suspended, verdict.Input{Now: now()}, verdict.Invalid, verdict.CredentialSuspended},
		{"valid in a status list", shared.placed[0], verdict.Input{Now: now()}, verdict.Valid, ""},
		{"revoked in a status list", shared.placed[1], verdict.Input{Now: now()}, verdict.Invalid, verdict.CredentialRevoked},
		{"revoked in a status list, two days later", shared.placed[1], verdict.Input{Now: now() + 48*hour}, verdict.Invalid, verdict.CredentialRevoked},
		{"no credential", "HT1:ABC", verdict.Input{Now: now()}, verdict.NotRead, verdict.BadCompression},
		{"an hour later", shared.good, verdict.Input{Now: now() + hour}, verdict.Indeterminate, verdict.StaleHead},
		{"an hour later, accepted", shared.good, verdict.Input{Now: now() + hour, Request: verdict.Request{AcceptStale: true}}, verdict.Valid, verdict.StaleAccepted},
		{"two days later, accepted", shared.good, verdict.Input{Now: now() + 48*hour, Request: verdict.Request{AcceptStale: true}}, verdict.Indeterminate, verdict.PastGrace},
		{"revoked, two days later", shared.revoked, verdict.Input{Now: now() + 48*hour}, verdict.Invalid, verdict.CredentialRevoked},
		{"a clock that is behind", shared.good, verdict.Input{Now: now() - hour}, verdict.Indeterminate, verdict.ClockInDoubt},
	} {
		v := c.Judge(r.text, r.q)
		if v.Result != r.want || r.code != "" && !v.Has(r.code) {
			t.Errorf("%s: %s %v, want %s %s", r.name, v.Result, v.Reasons, r.want, r.code)
		}
	}
	if c.Judge(shared.good, verdict.Input{Now: now()}).DisputedSince.IsZero() {
		t.Error("the bundle lost the dispute")
	}
	picture, err := qrcode.PNG(shared.good)
	if err != nil {
		t.Fatal(err)
	}
	if v := c.Judge(string(picture), verdict.Input{Now: now()}); v.Result != verdict.Valid {
		t.Errorf("a picture: %s %v, want valid", v.Result, v.Reasons)
	}
}

// The pin may name a later list than the file's first. Earlier lists are ignored.
func TestPinned(t *testing.T) {
	c, err := Read(bytes.NewReader(shared.file(nil)), shared.second, now())
	if err != nil || c.View.National.Sequence != 2 || len(c.Refused) > 0 {
		t.Fatalf("Read with the second list pinned = %+v, %v", c, err)
	}
	if v := c.Judge(shared.good, verdict.Input{Now: now()}); v.Result != verdict.Valid {
		t.Errorf("%s %v, want valid", v.Result, v.Reasons)
	}
}

// Rejected data is reported and ignored. No verdict that depends on it is valid.
func TestHostile(t *testing.T) {
	const list1, list2, first = 1, 2, 3 // indexes of lines
	flip := func(b []byte) []byte {
		b = bytes.Clone(b)
		b[len(b)/2] ^= 1
		return b
	}
	type lines = []bundle.Line
	for _, c := range []struct {
		name   string
		change func(lines) lines
		code   trust.RefusalCode // in Refused
	}{
		{"a head of one changed byte", func(l lines) lines { l[first].Update.Head = flip(l[first].Update.Head); return l }, ""},
		{"a list of one changed byte", func(l lines) lines { l[first].Update.List = flip(l[first].Update.List); return l }, ""},
		{"another head in a later line", func(l lines) lines { l[first+1].Update.Head = []byte("{}"); return l }, trust.Malformed},
		{"a leaf of one changed byte", func(l lines) lines {
			l[first].Update.Leaves = [][]byte{flip(l[first].Update.Leaves[0])}
			return l
		}, trust.RootMismatch},
		{"a leaf left out", func(l lines) lines { return append(l[:first:first], l[first+1:]...) }, trust.Incomplete},
		{"a leaf twice", func(l lines) lines { return append(l[:first+1:first+1], l[first:]...) }, trust.Incomplete},
		{"leaves the other way round", func(l lines) lines {
			l[first].Update.Leaves, l[first+1].Update.Leaves = l[first+1].Update.Leaves, l[first].Update.Leaves
			return l
		}, trust.RootMismatch},
		{"the revocation held back", func(l lines) lines {
			l[first+1].Update.From, l[first+1].Update.Leaves = 0, nil
			return append(l[:first:first], l[first+1])
		}, trust.RootMismatch},
		{"more leaves than pinned", func(l lines) lines {
			l[first].Update.Leaves = append(l[first].Update.Leaves, l[first].Update.Leaves[0], l[first].Update.Leaves[0])
			return l
		}, trust.RootMismatch},
		{"leaves of another generation", func(l lines) lines { l[first].Update.Generation++; return l }, trust.Incomplete},
		{"another province's", func(l lines) lines { l[first].Update.Province = "330000"; return l }, ""},
		{"a province that nobody admitted", func(l lines) lines { l[first].Update.Province = "440000"; return l }, trust.UnknownProvince},
		{"a province before the lists", func(l lines) lines { l[list1], l[first] = l[first], l[list1]; return l }, trust.NotPinned},
		{"no leaf at all", func(l lines) lines { return l[:first] }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			copy, err := Read(bytes.NewReader(shared.file(c.change)), shared.pin, now())
			if err != nil {
				t.Fatal(err)
			}
			if c.name != "no leaf at all" && len(copy.Refused) == 0 || c.code != "" && !strings.Contains(strings.Join(copy.Refused, "\n"), string(c.code)+": ") {
				t.Errorf("refused %q, want %s", copy.Refused, c.code)
			}
			if v := copy.Judge(shared.good, verdict.Input{Now: now()}); v.Result != verdict.Indeterminate {
				t.Errorf("verdict %s %v, want indeterminate", v.Result, v.Reasons)
			}
		})
	}
	// A list that does not follow is left out, and the heads that name it make the chain count as old.
	forged := shared.file(func(l lines) lines { l[list2].NationalList = flip(l[list2].NationalList); return l })
	copy, err := Read(bytes.NewReader(forged), shared.pin, now())
	if err != nil || len(copy.Refused) == 0 || copy.View.National.Sequence != 1 {
		t.Fatalf("Read with a forged second list = %+v, %v", copy, err)
	}
	if v := copy.Judge(shared.good, verdict.Input{Now: now()}); v.Result != verdict.Indeterminate || !v.Has(verdict.NationalListBehind) {
		t.Errorf("with a forged second list: %s %v, want indeterminate for %s", v.Result, v.Reasons, verdict.NationalListBehind)
	}
}

// Status lists are accepted, rejected and replaced as on a node.
func TestStatusLists(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   func(*tokenstatus.List)
		signer   *trusttest.Authority
		province trust.Province
		alone    bool // without the good one
		absent   bool
		code     trust.RefusalCode
		first    verdict.Result // of the place that is valid in the good list
	}{
		{name: "that is not there", absent: true, alone: true, first: verdict.Indeterminate},
		{name: "signed by somebody else", signer: shared.stranger, alone: true, code: trust.BadSignature, first: verdict.Indeterminate},
		{name: "another province's", province: "330000", alone: true, code: trust.Incomplete, first: verdict.Indeterminate},
		{name: "that no anchor names", change: func(l *tokenstatus.List) { l.Address += "0" }, alone: true, code: trust.Incomplete, first: verdict.Indeterminate},
		{name: "of tomorrow", change: func(l *tokenstatus.List) { l.Issued += 24 * 60 * 60 }, alone: true, code: trust.FromFuture, first: verdict.Indeterminate},
		{name: "that ended", change: func(l *tokenstatus.List) { l.Issued, l.Expires = l.Issued-7200, l.Issued-3600 }, alone: true, first: verdict.Indeterminate},
		{name: "of before", change: func(l *tokenstatus.List) { l.Issued -= 60; l.Set(0, tokenstatus.Invalid) }, code: trust.Rollback, first: verdict.Valid},
		{name: "of later", change: func(l *tokenstatus.List) { l.Issued += 60; l.Set(0, tokenstatus.Invalid) }, first: verdict.Invalid},
	} {
		signer := c.signer
		if signer == nil {
			signer = shared.issuer
		}
		extra, err := statusListOf(shared.listed, c.change, signer)
		if err != nil {
			t.Fatal(err)
		}
		if c.province != "" {
			extra.StatusList.Province = c.province
		}
		file := shared.file(func(l []bundle.Line) []bundle.Line {
			if c.alone {
				l = l[:len(l)-1]
			}
			if c.absent {
				return l
			}
			return append(l, extra)
		})
		held, err := Read(bytes.NewReader(file), shared.pin, now())
		if err != nil {
			t.Fatal(err)
		}
		refused := strings.Join(held.Refused, "\n")
		if c.code == "" && refused != "" || c.code != "" && !strings.Contains(refused, string(c.code)+": ") {
			t.Errorf("a list %s: refused %q, want %q", c.name, refused, c.code)
		}
		if v := held.Judge(shared.placed[0], verdict.Input{Now: now()}); v.Result != c.first {
			t.Errorf("a list %s: %s %v, want %s", c.name, v.Result, v.Reasons, c.first)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	whole := string(shared.file(nil))
	header, rest, _ := strings.Cut(whole, "\n")
	for _, c := range []struct {
		name, file string
		pin        trust.Digest
		code       trust.RefusalCode
	}{
		{"nothing", "", shared.pin, trust.Malformed},
		{"text", "HT1:ABC\n", shared.pin, trust.Malformed},
		{"an end alone", `{"end":{"lines":0}}`, shared.pin, trust.Malformed},
		{"another pin", whole, trust.Digest{1}, trust.NotPinned},
		{"no national list", header + "\n", shared.pin, trust.NotPinned},
		{"no header", rest, shared.pin, trust.Malformed},
		{"two headers", header + "\n" + whole, shared.pin, trust.Malformed},
		{"another version", strings.Replace(whole, `"formatVersion":1`, `"formatVersion":2`, 1), shared.pin, trust.Malformed},
		{"a line cut in the middle", whole[:len(whole)*2/3], shared.pin, trust.Malformed},
	} {
		_, err := Read(strings.NewReader(c.file), c.pin, now())
		if r, ok := trust.AsRefusal(err); !ok || r.Code != c.code {
			t.Errorf("%s: Read = %v, want %s", c.name, err, c.code)
		}
	}
	// Truncation between two lines is reported but is not an error.
	cut := whole[:strings.LastIndex(strings.TrimSpace(whole), "\n")+1]
	if c, err := Read(strings.NewReader(cut), shared.pin, now()); err != nil || c.Whole {
		t.Errorf("Read of a file without its end = %+v, %v, want one that is not whole", c, err)
	}
	// Data from the future is rejected.
	if _, err := Read(strings.NewReader(whole), shared.pin, now()-24*60*60); err == nil {
		t.Error("Read a day before the file was written gave no error")
	}
}

// FuzzRead checks that every accepted copy can give verdicts.
func FuzzRead(f *testing.F) {
	whole := shared.file(nil)
	f.Add(whole)
	f.Add(whole[:bytes.IndexByte(whole, '\n')+1])
	f.Add([]byte(`{"end":{"lines":0}}`))
	at := now()
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := Read(bytes.NewReader(data), shared.pin, at)
		if (c == nil) != (err != nil) {
			t.Fatalf("Read = %v, %v, want a copy or an error", c, err)
		}
		if c != nil {
			c.Judge(shared.good, verdict.Input{Now: at})
		}
	})
}
