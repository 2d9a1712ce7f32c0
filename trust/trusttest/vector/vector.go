// Package vector reads and writes the test vectors of the specification: files with trust data, a
// clock, a query and the expected result. docs/vectors/README.md describes the format.
//
// The program in the directory generate makes the files, and TestVectors of package consensus runs
// them.
package vector

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FormatVersion is the only version of a vector file that this package reads and writes.
const FormatVersion = 1

// Accepted is the expectation of an input that is not refused. Every other expectation is a
// trust.RefusalCode.
const Accepted = "accepted"

// Results that no other package defines.
const (
	None        = "none"        // for a status query: no event is effective
	Unavailable = "unavailable" // for a status or anchor query: the reader does not have the data
	Counts      = "counts"      // for an anchor query
	Rejected    = "rejected"    // for an anchor query; the reason is the refusal code
)

// A Vector tests one rule of docs/spec.md.
type Vector struct {
	Version     int          `json:"formatVersion"` // FormatVersion
	Rule        string       `json:"rule"`
	Passes      bool         `json:"passes"` // false if the rule refuses an input or prevents a valid result
	Description string       `json:"description"`
	Pin         trust.Digest `json:"pin"`    // the digest of the first national list
	Inputs      []Input      `json:"inputs"` // offered to a new reader, in order
	SubjectKeys [][]byte     `json:"subjectKeys,omitzero"`
	Clock       trust.Time   `json:"clock"` // the time of the query, and of each input that has no clock
	Query       Query        `json:"query"`

	Result string     `json:"result"`
	Reason string     `json:"reason"`
	Since  trust.Time `json:"since,omitzero"` // when the status took effect, if the subject has a state
}

// An Input has exactly one of NationalList, Head and Evidence.
type Input struct {
	NationalList []byte         `json:"nationalList,omitzero"`
	Province     trust.Province `json:"province,omitzero"` // the province for which Head is offered
	Head         []byte         `json:"head,omitzero"`
	TrustList    []byte         `json:"trustList,omitzero"` // only with Head; nil means the stored list
	Leaves       [][]byte       `json:"leaves,omitzero"`    // only with Head; appended to the stored leaves
	Evidence     []byte         `json:"evidence,omitzero"`
	PadTo        int            `json:"padTo,omitzero"` // bytes; see Document
	Clock        trust.Time     `json:"clock,omitzero"`
	Expect       string         `json:"expect"` // Accepted or a refusal code
}

// Document returns the national list, head or evidence file, with spaces appended until it has
// PadTo bytes.
func (in *Input) Document() []byte {
	d := slices.Concat(in.NationalList, in.Head, in.Evidence)
	return append(d, bytes.Repeat([]byte{' '}, max(0, in.PadTo-len(d)))...)
}

// A Query has exactly one of Status, Anchor, Receipt and Credential.
type Query struct {
	Status      *Status    `json:"status,omitzero"`
	Anchor      *Anchor    `json:"anchor,omitzero"`
	Receipt     []byte     `json:"receipt,omitzero"`
	Credential  []byte     `json:"credential,omitzero"`  // the text of a code, or a file
	Format      string     `json:"format,omitzero"`      // of Credential: HT1, OFD or PDF
	ValidAt     trust.Time `json:"validAt,omitzero"`     // with Status or Credential
	AcceptStale bool       `json:"acceptStale,omitzero"` // with Credential
}

// A Status asks what one authority says about a subject. It has exactly one of Subject, Handle and
// Identifier.
type Status struct {
	Province   trust.Province `json:"province"`
	Authority  string         `json:"authority"`
	Kind       statuslog.Kind `json:"kind"`
	Subject    trust.Subject  `json:"subject,omitzero"`
	Handle     string         `json:"handle,omitzero"` // hexadecimal
	Identifier string         `json:"identifier,omitzero"`
}

// An Anchor asks whether an anchor counts.
type Anchor struct {
	Province trust.Province `json:"province"`
	ID       string         `json:"id"`
}

var (
	rulePattern   = regexp.MustCompile(`^[A-Z][1-9][0-9]*$`)
	handlePattern = regexp.MustCompile(`^([0-9a-f]{32})?$`)
)

// Read parses a vector file strictly. It does not look into the signed documents.
func Read(data []byte) (*Vector, error) {
	v := new(Vector)
	if err := strictjson.Unmarshal(data, v); err != nil {
		return nil, err
	}

	if err := v.validate(); err != nil {
		return nil, err
	}

	return v, nil
}

func (v *Vector) validate() error {
	switch {
	case v.Version != FormatVersion:
		return fmt.Errorf("unsupported formatVersion %d, expected %d", v.Version, FormatVersion)
	case !rulePattern.MatchString(v.Rule):
		return fmt.Errorf("invalid rule %q: expected a letter and a number", v.Rule)
	case v.Description == "" || v.Result == "":
		return errors.New("description and result must not be empty")
	case !v.Since.IsZero() && v.Query.Status == nil:
		return errors.New("since is allowed only with a status query")
	}

	for i := range v.Inputs {
		if err := v.Inputs[i].validate(); err != nil {
			return fmt.Errorf("inputs[%d]: %w", i, err)
		}
	}

	return v.Query.validate()
}

func (in *Input) validate() error {
	switch isHead := in.Head != nil; {
	case !exactlyOne(in.NationalList != nil, isHead, in.Evidence != nil):
		return errors.New("exactly one of nationalList, head and evidence must be set")
	case isHead != (in.Province != ""), !isHead && (in.TrustList != nil || in.Leaves != nil):
		return errors.New("a head must have a province, and only a head may have province, trustList or leaves")
	case in.Expect == "":
		return errors.New("expect must not be empty")
	}

	return nil
}

func (q *Query) validate() error {
	status := q.Status
	isCredential := q.Credential != nil
	switch {
	case !exactlyOne(status != nil, q.Anchor != nil, q.Receipt != nil, isCredential):
		return errors.New("query: exactly one of status, anchor, receipt and credential must be set")
	case isCredential && !slices.Contains([]string{"HT1", "OFD", "PDF"}, q.Format):
		return fmt.Errorf("query: invalid format %q, must be HT1, OFD or PDF", q.Format)
	case !isCredential && (q.Format != "" || q.AcceptStale || (status == nil && !q.ValidAt.IsZero())):
		return errors.New("query: format, acceptStale or validAt is not allowed in this kind of query")
	case status != nil && !exactlyOne(!status.Subject.IsZero(), status.Handle != "", status.Identifier != ""):
		return errors.New("query.status: exactly one of subject, handle and identifier must be set")
	case status != nil && !handlePattern.MatchString(status.Handle):
		return fmt.Errorf("query.status: invalid handle %q, must be 32 hexadecimal digits", status.Handle)
	}

	return nil
}

func exactlyOne(present ...bool) bool {
	firstIndex := slices.Index(present, true)
	return firstIndex >= 0 && !slices.Contains(present[firstIndex+1:], true)
}

// Marshal returns the file. It rejects the same vectors as Read.
func (v *Vector) Marshal() ([]byte, error) {
	if err := v.validate(); err != nil {
		return nil, err
	}

	compact, err := strictjson.Marshal(v)
	if err != nil {
		return nil, err
	}

	var file bytes.Buffer
	err = json.Indent(&file, append(compact, '\n'), "", "  ")
	return file.Bytes(), err
}

// Path returns the slash-separated path below docs/vectors of the vector with this name.
// readerVersion is the format version (rule F4) that a reader must implement to pass the vector.
func (v *Vector) Path(readerVersion int, name string) string {
	dir := "core"
	if v.Query.Credential != nil {
		dir = "credentials"
	}

	if readerVersion > 1 {
		dir = path.Join(fmt.Sprint("format-", readerVersion), dir)
	}

	return path.Join(dir, v.Rule+"-"+name+".json")
}

// readerVersionOf returns the readerVersion for which Path puts a vector into the directory of file.
func readerVersionOf(file string) (version int) {
	if _, err := fmt.Sscanf(file, "format-%d/", &version); err != nil {
		return 1
	}

	return version
}

// ReadAll returns the vectors in dir, keyed by their Path. It fails if there are no vectors, or if
// any file other than README.md is not a vector or is at the wrong path.
func ReadAll(dir fs.FS) (map[string]*Vector, error) {
	vectorsByPath := map[string]*Vector{}
	err := fs.WalkDir(dir, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if entry.IsDir() || file == "README.md" {
			return nil
		}

		data, err := fs.ReadFile(dir, file)
		if err != nil {
			return err
		}

		v, err := Read(data)
		if err != nil {
			return fmt.Errorf("reading %s: %w", file, err)
		}

		_, name, _ := strings.Cut(strings.TrimSuffix(entry.Name(), ".json"), "-")
		if want := v.Path(readerVersionOf(file), name); file != want {
			return fmt.Errorf("misplaced vector: %s must be at %s", file, want)
		}

		vectorsByPath[file] = v
		return nil
	})
	if err != nil {
		return vectorsByPath, err
	}

	if len(vectorsByPath) == 0 {
		return vectorsByPath, errors.New("no vectors found")
	}

	return vectorsByPath, nil
}
