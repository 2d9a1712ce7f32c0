package source_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
)

func BenchmarkReadExport(b *testing.B) {
	const rowCount = 1_000_000
	export := []byte("证照标识,状态,有效期截止日期,更新时间\n")
	for i := range rowCount {
		export = fmt.Appendf(export,
			"1.2.156.3005.2.11100000000013338W011.11310000002420084Y.%d.001.P,正常,2036-06-30,2026-03-01 16:00:00\n", i)
	}

	b.ReportAllocs()
	b.SetBytes(int64(len(export)))
	for b.Loop() {
		readCount := 0
		_, err := source.File{Content: bytes.NewReader(export)}.Read(b.Context(), time.Time{}, func(*source.Row) error {
			readCount++
			return nil
		})
		if err != nil || readCount != rowCount {
			b.Fatalf("Read() = %v after %d rows, want %d rows", err, readCount, rowCount)
		}
	}
}
