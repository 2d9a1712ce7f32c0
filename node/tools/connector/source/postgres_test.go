package source_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// Behind Pgpool-II, only single statements reach the server that then answers the query.
func TestPostgresGetsSingleStatements(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	received := make(chan []string, 1)
	go func() { received <- recordQueries(listener) }()

	db, err := source.NewDatabase(source.DatabaseConfig{
		Address: "postgres://reader@" + listener.Addr().String() + "/licences",
		Query:   "SELECT * FROM licences",
	})
	if err != nil {
		t.Fatal(err)
	}

	_, err = db.Read(t.Context(), time.Time{}, nil) // it fails, because no rows arrive
	db.Close()
	listener.Close()

	got := <-received
	want := []string{"BEGIN", "DateStyle", "row_security", "pg_is_in_recovery", "FROM licences", "ROLLBACK"}
	if len(got) != len(want) {
		t.Fatalf("Read() = %v after the queries %q, want one for each of %q", err, got, want)
	}

	for i, query := range got {
		if !strings.Contains(query, want[i]) || strings.Contains(query, ";") {
			t.Errorf("query %d = %q, want a single statement with %s", i, query, want[i])
		}
	}
}

// recordQueries serves one connection, answers without results, and returns the queries.
func recordQueries(listener net.Listener) (queries []string) {
	conn, err := listener.Accept()
	if err != nil {
		return nil
	}
	defer conn.Close()

	server := pgproto3.NewBackend(conn, conn)
	if _, err := server.ReceiveStartupMessage(); err != nil {
		return nil
	}

	server.Send(&pgproto3.AuthenticationOk{})
	for {
		server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if err := server.Flush(); err != nil {
			return queries
		}

		message, err := server.Receive()
		query, isQuery := message.(*pgproto3.Query)
		if err != nil || !isQuery {
			return queries
		}

		queries = append(queries, query.String)
	}
}
