package rules

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// connectorCodePrefix starts the source status code of every event that the connector derives from
// a table. Any other event is a statement by a person, made in the console, by a command or through
// the API. The distinction is kept in the log itself, so a connector that has lost its state
// directory still knows which suspensions it must not lift on the table's word alone.
const connectorCodePrefix = statement.ConnectorCodePrefix

func isFromConnector(e *statuslog.Entry) bool {
	return e.SourceStatusCode == connectorCodePrefix || strings.HasPrefix(e.SourceStatusCode, connectorCodePrefix+":")
}

// isByPerson reports whether e, which may be nil, is protected as a person's statement. That includes
// the events of other sources.
func isByPerson(e *statuslog.Entry) bool { return e != nil && !isFromConnector(e) }

// connectorStatusCode returns the source status code of an event that is derived from a table. mark is
// empty, or says why the status is "other".
func connectorStatusCode(mark string) string {
	if mark == "" {
		return connectorCodePrefix
	}

	return connectorCodePrefix + ":" + mark
}

// In the log, the source status code of a connector's event names its source, as in
// "sync@drugs:missing". The default source leaves its name out. In a history, it is the connector's own
// source whose name is left out. So isFromConnector is false for another source's events, and they
// are protected like a person's.
const namedSourcePrefix = connectorCodePrefix + "@"

// StatusCodeForLog converts a source status code to its form in the log, for an event that the
// connector of sourceName sends.
func StatusCodeForLog(code, sourceName string) string {
	prefix, _, _ := strings.Cut(code, ":")
	if prefix != connectorCodePrefix || sourceName == statuslog.DefaultSource {
		return code
	}

	qualifiedCode := namedSourcePrefix + sourceName + code[len(prefix):]
	if len(qualifiedCode) > statuslog.MaxSourceStatusCodeBytes {
		return namedSourcePrefix + sourceName
	}

	return qualifiedCode
}

// StatusCodeForHistory converts a source status code to its form in a history, for an event that
// the connector of sourceName reads.
func StatusCodeForHistory(code, sourceName string) string {
	prefix, _, _ := strings.Cut(code, ":")
	switch {
	case sourceName == statuslog.DefaultSource:
	case prefix == connectorCodePrefix:
		return namedSourcePrefix + statuslog.DefaultSource + code[len(prefix):]
	case prefix == namedSourcePrefix+sourceName:
		return connectorCodePrefix + code[len(prefix):]
	}

	return code
}

func isFromOtherSource(e *statuslog.Entry) bool {
	return strings.HasPrefix(e.SourceStatusCode, namedSourcePrefix)
}

// isMissingFromOtherSource reports whether e says only that another source has lost the licence's
// row.
func isMissingFromOtherSource(e *statuslog.Entry) bool {
	_, word, _ := strings.Cut(e.SourceStatusCode, ":")
	return isFromOtherSource(e) && e.Status == statuslog.StatusOther && word == ProblemMissing.String()
}

// hasMovedToOtherSource reports whether this source has stated that the licence's row is missing,
// and another has stated a status since. That source is responsible for the licence now.
func (h *history) hasMovedToOtherSource() bool {
	hasLaterEventFromOtherSource := false
	for _, e := range slices.Backward(h.entries) {
		switch {
		case e.Void:
		case isFromConnector(&e):
			return hasLaterEventFromOtherSource && e.SourceStatusCode == connectorStatusCode(ProblemMissing.String())
		case isFromOtherSource(&e):
			hasLaterEventFromOtherSource = true
		}
	}

	return false
}
