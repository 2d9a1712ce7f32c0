package files

import (
	"context"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A TruncationImporter keeps the events that upstreams report as truncated from a log. Nothing
// proves them, and they can only put a status in doubt.
type TruncationImporter interface {
	// ImportTruncatedEvents replaces the reported events of a province. If there are too many
	// events, it refuses them as TooLarge.
	ImportTruncatedEvents(ctx context.Context, province trust.Province, events []statuslog.Entry) error
	// TruncatedEvents is the same as Store.TruncatedEvents.
	TruncatedEvents(province trust.Province, logSize uint64) ([]statuslog.Entry, error)
}

// maxTruncatedBytes bounds the memory for the reports of one source, about 400,000 events. One
// province's earlier report may exceed it.
const maxTruncatedBytes = 32 << 20

// A truncationReport has the truncated events that one source names for a province.
type truncationReport struct {
	isFromSource bool // if false, these are the events that the registry had at startup
	digests      mirrorfile.Digests
	documents    [][]byte
	// prevDocuments is the source's report for the log that the registry holds, and is kept while
	// that log is shorter than the source's. A report may omit events that its log restates, so
	// dropping the previous report before those leaves arrive would clear a status that should
	// still be in doubt.
	prevDocuments       [][]byte
	estimatedEventBytes int // for the distinct events in documents and prevDocuments
}

// estimateEventBytes estimates the space that events take up in a registry, in bytes. A registry
// limits both their number and their bytes, so neither many short events nor a few long ones may
// look small.
func estimateEventBytes(events []statuslog.Entry) (n int) {
	const bytesPerEvent = 192 // a registry's byte limit divided by its event limit
	for i := range events {
		n += bytesPerEvent + len(events[i].Authority)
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

// importTruncatedEvents gives the registry the union of the last reports of all sources, so that no
// source can clear a status that another source puts in doubt.
func (j *syncJob) importTruncatedEvents(ctx context.Context, storedState *registry.Province) error {
	importer, canImport := j.cfg.Registry.(TruncationImporter)
	lastReport := j.truncationReports[j.upstream]
	report := truncationReport{isFromSource: true, digests: j.TruncatedDocuments}
	isUnchanged := lastReport.isFromSource && slices.Equal(lastReport.digests, report.digests)
	isBehind := storedState.Head != nil && storedState.Head.Epoch == j.head.Epoch &&
		storedState.Head.Log.Size < j.head.Log.Size
	hasNothingNew := isUnchanged && (isBehind || lastReport.prevDocuments == nil)
	switch {
	case !canImport || hasNothingNew:
		return nil
	case len(j.TruncatedDocuments) > 0 && storedState.Entry.Epoch == 1 && !storedState.Entry.InCompromisedEpoch():
		return trust.Refuse(trust.Malformed, "a province cannot have truncated events in its first epoch")
	}

	if j.truncationReports == nil {
		storedEvents, err := importer.TruncatedEvents(j.province, storedState.Log.Size)
		// Ignore TooLarge: no union has room for so many events, and the log that repeats them must
		// still be fetched.
		if err != nil && refusalCode(err) != trust.TooLarge {
			return err
		}

		initialReport := truncationReport{
			documents:           mirrorfile.MarshalTruncatedEvents(storedEvents),
			estimatedEventBytes: estimateEventBytes(storedEvents),
		}
		j.truncationReports = map[*upstream]truncationReport{}
		for _, u := range j.upstreams {
			j.truncationReports[u] = initialReport
		}

		lastReport = initialReport
	}

	var replacedBytes int64
	if lastReport.isFromSource {
		replacedBytes = totalBytes(lastReport.documents, lastReport.prevDocuments)
	}

	otherReportBytes := j.upstream.truncationReportBytes.Load() - replacedBytes
	switch {
	case isUnchanged:
		report.documents = lastReport.documents
	case isBehind && lastReport.prevDocuments != nil:
		report.prevDocuments = lastReport.prevDocuments
	case isBehind:
		report.prevDocuments = lastReport.documents
	}

	for _, digest := range j.TruncatedDocuments[len(report.documents):] {
		document, err := fetchDocument(ctx, j, digest)
		if err != nil {
			return err
		}

		report.documents = append(report.documents, document)
		if otherReportBytes+totalBytes(report.documents) > maxTruncatedBytes {
			return trust.Refuse(trust.TooLarge, "the truncated events that the upstream reports exceed %d bytes",
				maxTruncatedBytes)
		}
	}

	events, err := readDistinctEvents(report)
	if err != nil {
		return err
	}

	report.estimatedEventBytes = estimateEventBytes(events)
	reports := maps.Clone(j.truncationReports)
	reports[j.upstream] = report
	if err := j.importMergedReports(ctx, importer, reports); err != nil {
		return err
	}

	j.truncationReports = reports
	j.upstream.truncationReportBytes.Add(totalBytes(report.documents, report.prevDocuments) - replacedBytes)
	return nil
}

// importMergedReports imports the events of all reports. A stale source's report may have events
// that a dropped leaf has settled. Those statuses stay in doubt, because leaving the report out
// could clear a status that really is in doubt.
//
// A large report must not crowd out a small one. So as long as there are too many events,
// importMergedReports leaves out the largest report, provided that it is larger than the report of
// j's source.
func (j *syncJob) importMergedReports(
	ctx context.Context,
	importer TruncationImporter,
	reports map[*upstream]truncationReport,
) error {
	var includedReports []truncationReport
	for _, u := range j.upstreams {
		includedReports = append(includedReports, reports[u])
	}

	slices.SortStableFunc(
		includedReports,
		func(a, b truncationReport) int { return b.estimatedEventBytes - a.estimatedEventBytes },
	)
	for ; ; includedReports = includedReports[1:] {
		events, err := readDistinctEvents(includedReports...)
		if err != nil {
			return err
		}

		err = importer.ImportTruncatedEvents(ctx, j.province, events)
		if refusalCode(err) != trust.TooLarge ||
			includedReports[0].estimatedEventBytes <= reports[j.upstream].estimatedEventBytes {
			return err
		}
	}
}

// readDistinctEvents returns the distinct events of the reports.
func readDistinctEvents(reports ...truncationReport) ([]statuslog.Entry, error) {
	var documents [][]byte
	for _, r := range reports {
		documents = slices.Concat(documents, r.documents, r.prevDocuments)
	}

	var distinctEvents []statuslog.Entry
	type eventKey struct {
		statuslog.Entry // without the pointer to its licence
		licence         trust.Subject
	}
	seen := map[eventKey]bool{}
	for _, document := range documents {
		events, err := mirrorfile.ReadTruncatedEvents(document)
		if err != nil {
			return nil, err
		}

		for _, e := range events {
			key := eventKey{Entry: e}
			if e.Licence != nil {
				key.Licence = nil
				key.licence = *e.Licence
			}

			if !seen[key] {
				seen[key] = true
				distinctEvents = append(distinctEvents, e)
			}
		}
	}

	return distinctEvents, nil
}
