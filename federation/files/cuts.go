package files

import (
	"context"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A CutImporter keeps the events that upstreams report as cut from a log. Nothing proves them, and they can only put a status in doubt.
type CutImporter interface {
	// ImportCut replaces the reported events of a province. It refuses too many as TooLarge.
	ImportCut(ctx context.Context, p trust.Province, events []statuslog.Entry) error
	// CutEvents is that of Store.
	CutEvents(p trust.Province) ([]statuslog.Entry, error)
}

// maxCutBytes bounds the memory for the reports of one source, about 400,000 events.
const maxCutBytes = 32 << 20

// A cutReport has the cut events that one source names for a province.
type cutReport struct {
	heard     bool // otherwise these are the events that the registry had at the start
	digests   delta.Digests
	documents [][]byte
}

func (r cutReport) size() (n int64) {
	for _, document := range r.documents {
		n += int64(len(document))
	}
	return n
}

// importCut gives the registry the union of the last reports of all sources, so that none can end a doubt that another reports.
func (j *job) importCut(ctx context.Context, held *registry.Province) error {
	importer, ok := j.cfg.Registry.(CutImporter)
	last, report := j.cuts[j.from], cutReport{heard: true, digests: j.Cut}
	switch {
	case !ok || last.heard && slices.Equal(last.digests, report.digests):
		return nil
	case len(j.Cut) > 0 && held.Entry.Epoch == 1 && !held.Entry.InCompromisedEpoch():
		return trust.Refuse(trust.Malformed, "cut events in the first epoch")
	}
	if j.cuts == nil {
		stored, err := importer.CutEvents(j.code)
		if err != nil {
			return err
		}
		inherited := cutReport{documents: delta.MarshalCut(stored)}
		j.cuts = map[*upstream]cutReport{}
		for _, u := range j.upstreams {
			j.cuts[u] = inherited
		}
	}
	others := j.from.cutBytes.Load()
	if last.heard {
		others -= last.size()
	} else {
		last = cutReport{}
	}
	for _, digest := range j.Cut {
		document, err := fetchDocument(ctx, j, digest)
		if err != nil {
			return err
		}
		if report.documents = append(report.documents, document); others+report.size() > maxCutBytes {
			return trust.Refuse(trust.TooLarge, "the upstream reports cut events of more than %d bytes", maxCutBytes)
		}
	}
	reports := maps.Clone(j.cuts)
	reports[j.from] = report
	err := j.importUnion(ctx, importer, reports, func(cutReport) bool { return true })
	if refusalCode(err) == trust.TooLarge { // a large report must not keep out a small one
		err = j.importUnion(ctx, importer, reports, func(r cutReport) bool { return r.size() <= report.size() })
	}
	if err == nil {
		j.cuts = reports
		j.from.cutBytes.Add(report.size() - last.size())
	}
	return err
}

// importUnion imports the events of the chosen reports. A stale source's report may have events that a dropped leaf has settled. That
// doubt is kept, because leaving the report out could lose a true one.
func (j *job) importUnion(ctx context.Context, importer CutImporter, reports map[*upstream]cutReport, chosen func(cutReport) bool) error {
	var all []statuslog.Entry
	seen := map[statuslog.Entry]bool{}
	for _, u := range j.upstreams {
		if !chosen(reports[u]) {
			continue
		}
		for _, document := range reports[u].documents {
			events, err := delta.ReadCut(document)
			if err != nil {
				return err
			}
			for _, e := range events {
				if !seen[e] {
					seen[e], all = true, append(all, e)
				}
			}
		}
	}
	return importer.ImportCut(ctx, j.code, all)
}
