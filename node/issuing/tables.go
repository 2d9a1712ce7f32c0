package issuing

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/node/server/route"
)

// maxTableBytes is the size limit of an uploaded table.
const maxTableBytes = 16 << 20

// A Table is an uploaded table of statuses.
type Table struct {
	// the rows below the headings that are not blank
	Rows []TableRow `json:"rows"`
	// the headings of the columns that were not read, such as 备注
	IgnoredColumns []string `json:"ignoredColumns,omitzero"`
}

// A TableRow is one row of an uploaded table of statuses. It has either an event or a fault.
type TableRow struct {
	// the row's number as a spreadsheet program shows it, counted from 1
	Row int `json:"row"`
	// the change that the row asks for, which has not been compared with the log
	Event *api.Event `json:"event,omitzero"`
	// why the row is invalid, and how to correct it
	Fault string `json:"fault,omitzero"`
	// the heading of the invalid cell; absent if the fault concerns the whole row
	Column string `json:"column,omitzero"`
}

// handleReadTable converts a table to events, which the console then previews and sends like any
// others. It neither reads nor changes the log.
func (h *Handler) handleReadTable(c *route.Call) error {
	body, err := c.ReadBody(h.tableBodyQuota, maxTableBytes)
	if err != nil {
		return err
	}

	table, err := statustable.ReadUpload(body)
	if err != nil {
		return err
	}

	response := make([]TableRow, len(table.Rows))
	translations := map[string]string{} // a table usually repeats its faults
	for i, row := range table.Rows {
		response[i].Row = row.Number
		if row.Err == nil {
			response[i].Event = toTableEvent(row)
			continue
		}

		fault := errorDetail(row.Err)
		translation, ok := translations[fault]
		if !ok {
			translation = fault
			route.Translate(c.W, c.R, &translation)
			translations[fault] = translation
		}

		response[i].Fault = translation
		response[i].Column = row.InvalidColumn
	}

	return c.WritePrivateJSON(Table{Rows: response, IgnoredColumns: table.IgnoredColumns})
}

func toTableEvent(row *statustable.Row) *api.Event {
	event := &api.Event{
		Handle:           row.Handle,
		Identifier:       row.Identifier,
		Status:           row.Event.Status.String(),
		Reason:           row.Event.Reason,
		SourceStatusCode: row.Event.SourceStatusCode,
	}
	if !row.Event.Effective.IsZero() {
		event.Effective = &row.Event.Effective
	}

	return event
}
