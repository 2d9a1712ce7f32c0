package model_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/model"
	"github.com/hutong-project/hutong/node/status/feed"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// These doors hand out a copy of the data, from which the reader judges: the feed, offline packs and exports.

// A feedReader keeps a table as docs/integrate/feed.md describes. It computes the subjects of its licences anew only after a reset.
type feedReader struct {
	cursor string
	keys   []*statuslog.SubjectKey
	rows   map[feedRow]feedChange
}

type feedRow struct {
	Authority, Kind string
	Subject         trust.Subject
}

type feedChange struct {
	feedRow
	Position uint64
	Status   string
}

type feedPage struct {
	Standing, Reset, Next string
	Silent                []string
	More                  bool
	Changes               []feedChange
}

func (v *visit) feedPage(after string) (page feedPage, ok bool) {
	q := request{route: strings.Replace(v.route, "{province}", v.licence.home().name(), 1) + "?after=" + after, token: v.node.home.operatorToken}
	if !strings.HasSuffix(v.route, "/file") {
		return page, v.send(q, &page).ok()
	}
	r := v.send(q, nil)
	if !r.ok() {
		return page, false
	}
	check(json.Unmarshal(must(json.Marshal(must(feed.ReadFile(r.body)).Manifest)), &page))
	for _, line := range slices.Collect(bytes.Lines(r.body))[1:] {
		var c feedChange
		check(json.Unmarshal(line, &c))
		page.Changes = append(page.Changes, c)
	}
	return page, true
}

func askFeed(v *visit) {
	l, reader := v.licence, v.node.feeds[v.licence.home()]
	if reader == nil {
		reader = new(feedReader)
		v.node.feeds[l.home()] = reader
	}
	page, ok := feedPage{More: true}, false
	for page.More {
		if page, ok = v.feedPage(reader.cursor); !ok {
			return
		}
		if reader.cursor = page.Next; page.Reset != "" {
			reader.rows, reader.keys = map[feedRow]feedChange{}, l.home().subjectKeys
		}
		for _, c := range page.Changes {
			reader.rows[c.feedRow] = c
		}
	}
	last, kind := feedChange{}, "credential"
	if l.truth.File {
		kind = "file"
	}
	for _, s := range l.subjects(reader.keys) {
		if c, ok := reader.rows[feedRow{l.authority().Code, kind, s}]; ok && c.Position >= last.Position {
			last = c
		}
	}
	v.detail += page.Standing
	v.hearStatus(last.Status, page.Standing == "fresh" && !slices.Contains(page.Silent, l.authority().Code))
}

// A reading is a pack or an export that has been verified. Nodes that agree hand out the same content, so they share the reading.
type reading func() (judge func(credential string) *verdict.Verdict, err error)

// judgeBy judges a form by a document. read runs only if the content is new.
func (v *visit) judgeBy(f form, content []byte, read reading) {
	shared, _ := v.readings.LoadOrStore(sha256.Sum256(content), reading(sync.OnceValues(read)))
	if judge, err := shared.(reading)(); err != nil {
		v.detail += " " + err.Error()
	} else {
		v.hearVerdict(judge(string(f.data)))
	}
}

func askPack(v *visit) {
	f := v.choose(v.licence.forms)
	// A phone has no subject keys, and a pack does not say what has happened to a certificate.
	v.excused = v.Scope >= model.Sealed || slices.ContainsFunc(v.truth.Facts(), func(f *model.Fact) bool {
		return f.About == v.licence.anchor.id && f.Kind.Record() == model.StatusLog
	})
	r := v.send(request{body: object{"provinces": []object{{"province": v.licence.home().Code}}}}, nil)
	if !r.ok() {
		return
	}
	var signed [][]byte
	var content pack.Pack
	check(cbor.Unmarshal(r.body, &signed))
	check(cbor.Unmarshal(signed[0], &content))
	content.Signer, content.Issued = "", 0
	v.judgeBy(f, must(cbor.Marshal(content)), func() (func(string) *verdict.Verdict, error) {
		verified, err := pack.Verify(r.body)
		received := now()
		return func(credential string) *verdict.Verdict {
			return verified.Judge(verdict.Request{Credential: credential}, pack.Clock{Now: now(), Received: received, Latest: now()})
		}, err
	})
}

// askExport judges the licence by the lines of its province.
func askExport(v *visit) {
	f, p := v.choose(v.licence.forms), v.licence.home()
	r := v.send(request{token: v.node.home.operatorToken}, nil)
	if !r.ok() {
		return
	}
	lines := where(slices.Collect(bytes.Lines(r.body)), func(line []byte) bool {
		return !bytes.HasPrefix(line, []byte(`{"update"`)) || bytes.HasPrefix(line, []byte(`{"update":{"province":"`+p.name()))
	})
	v.judgeBy(f, append(slices.Concat(lines[1:]...), byte(len(p.subjectKeys))), func() (func(string) *verdict.Verdict, error) {
		bundle, err := offline.Read(bytes.NewReader(slices.Concat(lines...)), v.Chain[0].Digest, now())
		if err != nil {
			return nil, err
		}
		bundle.SubjectKeys = keyring(p.subjectKeys)
		return func(credential string) *verdict.Verdict { return bundle.Judge(credential, verdict.Input{Now: now()}) }, nil
	})
}

type keyring []*statuslog.SubjectKey

func (keys keyring) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	if i := slices.IndexFunc(keys, func(k *statuslog.SubjectKey) bool { return k.Digest() == digest }); i >= 0 {
		return keys[i]
	}
	return nil
}
