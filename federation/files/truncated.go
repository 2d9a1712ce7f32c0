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

// A TruncationImporter keeps the events that upstreams report as truncated from a log. Nothing
// proves them, and they can only put a status in doubt.
type TruncationImporter interface {
	// ImportTruncated replaces the reported events of a province. It refuses too many as TooLarge.
	ImportTruncated(ctx context.Context, p trust.Province, events []statuslog.Entry) error
	// TruncatedEvents is that of Store.
	TruncatedEvents(p trust.Province, logSize uint64) ([]statuslog.Entry, error)
}

// maxTruncatedBytes bounds the memory for the reports of one source, about 400,000 events. One
// province's earlier report may exceed it.
const maxTruncatedBytes = 32 << 20

// A truncationReport has the truncated events that one source names for a province.
type truncationReport struct {
	heard     bool // otherwise these are the events that the registry had at the start
	digests   delta.Digests
	documents [][]byte
	// earlier is the source's report for the log that the registry holds, while that log is shorter
	// than the source's. A report may omit events that its log restates, so dropping the earlier
	// one before those leaves arrive would end a doubt that nothing has settled.
	earlier [][]byte
	size    int // sizeOf the different events in documents and earlier
}

// sizeOf estimates the room that events take in a registry, in bytes. A registry limits both their
// number and their bytes, so neither many short events nor a few long ones may look small.
func sizeOf(events []statuslog.Entry) (n int) {
	const perEvent = 192 // a registry's limit on bytes, divided by that on events
	for i := range events {
		n += perEvent + len(events[i].Authority)
	}

	return n
}

// totalBytes returns the number of bytes in all documents.
func totalBytes(documents ...[][]byte) (n int64) {
	for _, document := range slices.Concat(documents...) {
		n += int64(len(document))
	}

	return n
}

// importTruncated gives the registry the union of the last reports of all sources, so that none can
// end a doubt that another reports.
func (j *job) importTruncated(ctx context.Context, held *registry.Province) error {
	importer, ok := j.cfg.Registry.(TruncationImporter)
	last := j.reports[j.from]
	report := truncationReport{heard: true, digests: j.TruncatedDocuments}
	unchanged := last.heard && slices.Equal(last.digests, report.digests)
	behind := held.Head != nil && held.Head.Epoch == j.head.Epoch && held.Head.Log.Size < j.head.Log.Size
	switch {
	case !ok || (unchanged && (behind || last.earlier == nil)):
		return nil
	case len(j.TruncatedDocuments) > 0 && held.Entry.Epoch == 1 && !held.Entry.InCompromisedEpoch():
		return trust.Refuse(trust.Malformed, "truncated events in the first epoch")
	}

	if j.reports == nil {
		stored, err := importer.TruncatedEvents(j.code, held.Log.Size)
		// no union has room for so many, and the log that repeats them must be fetched
		if err != nil && refusalCode(err) != trust.TooLarge {
			return err
		}

		inherited := truncationReport{documents: delta.MarshalTruncatedEvents(stored), size: sizeOf(stored)}
		j.reports = map[*upstream]truncationReport{}
		for _, u := range j.upstreams {
			j.reports[u] = inherited
		}

		last = inherited
	}

	var replaced int64
	if last.heard {
		replaced = totalBytes(last.documents, last.earlier)
	}

	others := j.from.truncatedBytes.Load() - replaced
	switch {
	case unchanged:
		report.documents = last.documents
	case behind && last.earlier != nil:
		report.earlier = last.earlier
	case behind:
		report.earlier = last.documents
	}

	for _, digest := range j.TruncatedDocuments[len(report.documents):] {
		document, err := fetchDocument(ctx, j, digest)
		if err != nil {
			return err
		}

		report.documents = append(report.documents, document)
		if others+totalBytes(report.documents) > maxTruncatedBytes {
			return trust.Refuse(trust.TooLarge, "the upstream reports truncated events of more than %d bytes",
				maxTruncatedBytes)
		}
	}

	events, err := readReports(report)
	if err != nil {
		return err
	}

	report.size = sizeOf(events)
	reports := maps.Clone(j.reports)
	reports[j.from] = report
	if err = j.importUnion(ctx, importer, reports); err == nil {
		j.reports = reports
		j.from.truncatedBytes.Add(totalBytes(report.documents, report.earlier) - replaced)
	}

	return err
}

// importUnion imports the events of all reports. A stale source's report may have events that a dropped
// leaf has settled. That doubt is kept, because leaving the report out could lose a true one.
//
// A large report must not keep out a small one. So while there are too many events, it leaves out
// the largest report, if that is larger than the one of j's source.
func (j *job) importUnion(
	ctx context.Context,
	importer TruncationImporter,
	reports map[*upstream]truncationReport,
) error {
	var chosen []truncationReport
	for _, u := range j.upstreams {
		chosen = append(chosen, reports[u])
	}

	slices.SortStableFunc(chosen, func(a, b truncationReport) int { return b.size - a.size })
	for ; ; chosen = chosen[1:] {
		events, err := readReports(chosen...)
		if err != nil {
			return err
		}

		err = importer.ImportTruncated(ctx, j.code, events)
		if refusalCode(err) != trust.TooLarge || chosen[0].size <= reports[j.from].size {
			return err
		}
	}
}

// readReports returns the different events of the reports.
func readReports(reports ...truncationReport) ([]statuslog.Entry, error) {
	var documents [][]byte
	for _, r := range reports {
		documents = slices.Concat(documents, r.documents, r.earlier)
	}

	var all []statuslog.Entry
	type value struct {
		statuslog.Entry // without the pointer to its licence
		licence         trust.Subject
	}
	seen := map[value]bool{}
	for _, document := range documents {
		events, err := delta.ReadTruncatedEvents(document)
		if err != nil {
			return nil, err
		}

		for _, e := range events {
			key := value{Entry: e}
			if e.Licence != nil {
				key.Licence = nil
				key.licence = *e.Licence
			}

			if !seen[key] {
				seen[key] = true
				all = append(all, e)
			}
		}
	}

	return all, nil
}
