// Package offline is the registry for who has no node to ask: a copy in memory, read from the file in which one site's
// signed data is carried to another (docs/formats/export.md), and good for verdicts like a node's.
//
// It promises that nothing in the copy is believed that a node would not have adopted from a peer: the chain of national
// lists begins with the one that the caller pins, heads and trust lists carry the signatures that the national list asks
// for, the leaves of each log give the root that the head pins, and status lists are signed by who may. What does not pass is left out and named; nothing
// that rests on it counts. How old the copy is follows from what is in it, as in a node: who reads it next week gets
// verdicts that say so.
//
// What a copy cannot have: floors of what was seen before, so an older copy than the last one is not noticed other than
// by its age; a province's subject key, without which the status of a credential that has only an identifier is not known;
// proofs of equivocation. It writes nothing and asks nobody.
package offline

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/bundle"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// MaxLogBytes is how much the leaves of all logs and the status lists in a file may have together: they stay in memory.
const MaxLogBytes = 1 << 30

// A Copy is what a file holds of the registry. It is read only and may be used concurrently.
type Copy struct {
	View     *registry.View
	Exported trust.Time     // as the file says: for people, nothing rests on it
	Province trust.Province // whose cluster wrote it, as the file says
	Refused  []string       // what did not pass the checks, line by line
	Whole    bool           // the file's last line is there; without it, provinces may lack

	SubjectKeys registry.SubjectKeys // set by whoever has some, before anything is judged: carried data hold none

	logs        map[trust.Province]*log
	statusLists map[place]*tokenstatus.List
}

// A reader takes in a file line by line.
type reader struct {
	copy *Copy
	pin  trust.Digest
	now  trust.Time

	national  *national.Document
	seen      int                          // national lists that stood before the pinned one
	provinces map[trust.Province]*incoming // those begun; the adopted ones, too
	adopted   map[trust.Province]*registry.Province
	newest    trust.Time
	bytes     int // of leaves and status lists
	waiting   []waiting
}

// Read reads a file. pin is the digest of a national list that the caller knows by another way: that list or one after
// it must be in the file, the lists before it are passed over. now is compared with times that lie ahead.
//
// The error is one of reading r, or a trust.Refusal: NotPinned when the pinned list is not there, Malformed or TooLarge
// for what is no such file. What stands in the file but does not pass is no error: Copy.Refused.
func Read(r io.Reader, pin trust.Digest, now trust.Time) (*Copy, error) {
	in := &reader{
		copy: &Copy{logs: map[trust.Province]*log{}, statusLists: map[place]*tokenstatus.List{}}, pin: pin, now: now,
		provinces: map[trust.Province]*incoming{}, adopted: map[trust.Province]*registry.Province{},
	}
	scan := bufio.NewScanner(r)
	scan.Buffer(nil, bundle.MaxLineBytes+1)
	lines := 0
	for scan.Scan() && !in.copy.Whole {
		l, err := bundle.Read(scan.Bytes())
		if err == nil && (l.Header != nil) != (lines == 0) {
			err = trust.Refuse(trust.Malformed, "carried data: the header is the first line, and only that")
		}
		if err != nil {
			return nil, fmt.Errorf("reading line %d: %w", lines+1, err)
		}
		if l.End != nil {
			in.copy.Whole = l.End.Lines == lines
			break
		}
		lines++
		err = in.take(l, lines)
		if _, refused := trust.AsRefusal(err); refused {
			in.copy.Refused = append(in.copy.Refused, fmt.Sprintf("line %d: %v", lines, err))
		} else if err != nil {
			return nil, fmt.Errorf("reading line %d: %w", lines, err)
		}
	}
	if err := scan.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, trust.Refuse(trust.TooLarge, "line %d has more than %d bytes", lines+1, bundle.MaxLineBytes)
	} else if err != nil {
		return nil, fmt.Errorf("reading line %d: %w", lines+1, err)
	}
	return in.finish(lines)
}

// finish makes the view of what was taken in.
func (in *reader) finish(lines int) (*Copy, error) {
	switch {
	case lines == 0:
		return nil, trust.Refuse(trust.Malformed, "carried data: the file is empty")
	case in.national == nil:
		return nil, trust.Refuse(trust.NotPinned, "none of the %d national lists in the file has digest %s", in.seen, in.pin)
	}
	v := registry.View{National: in.national, Provinces: in.adopted, Newest: in.newest}
	for i := range in.national.Provinces {
		entry := &in.national.Provinces[i]
		if in.adopted[entry.Code] == nil {
			in.adopted[entry.Code] = &registry.Province{Code: entry.Code, Entry: entry}
		}
	}
	in.copy.View = registry.New(v)
	in.adoptStatusLists()
	return in.copy, nil
}

func (in *reader) take(l *bundle.Line, line int) error {
	switch {
	case l.Header != nil:
		in.copy.Exported, in.copy.Province = l.Header.Exported, l.Header.Province
		return nil
	case l.NationalList != nil:
		return in.takeNational(l.NationalList)
	case l.StatusList != nil:
		return in.takeStatusList(l.StatusList, line)
	case l.Update == nil:
		return nil
	case in.national == nil:
		return trust.Refuse(trust.NotPinned, "%s before the pinned national list", l.Update.Province)
	}
	return in.takeUpdate(l.Update)
}

// takeNational continues the chain, which begins with the pinned list.
func (in *reader) takeNational(raw []byte) error {
	d, err := national.Read(raw)
	if err != nil {
		return err
	}
	switch {
	case len(in.provinces) > 0:
		return trust.Refuse(trust.WrongSuccession, "national list %d after provinces, which are judged by it", d.Sequence)
	case in.national == nil && d.Digest != in.pin:
		in.seen++
		return nil
	case in.national == nil:
		err = d.CheckPinned(in.pin)
	default:
		err = d.CheckFollows(in.national)
	}
	if err == nil {
		err = d.CheckTime(in.now, d.Policy.Skew)
	}
	if err != nil {
		return err
	}
	in.national, in.newest = d, max(in.newest, d.Issued)
	return nil
}
