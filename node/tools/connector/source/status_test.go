package source

import (
	"maps"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestStatusWords(t *testing.T) {
	words := StatusWords{"已转出": statuslog.StatusCancelled}
	for cell, want := range map[string]statuslog.Status{
		"正常":   statuslog.StatusValid,
		"已注销":  statuslog.StatusCancelled,
		"已 吊销": statuslog.StatusRevoked,
		"已暂扣":  statuslog.StatusSuspended,
		"已变更":  statuslog.StatusSuperseded,
		"已转出":  statuslog.StatusCancelled, // the mapping prevails
		"已有效":  0,
		"已过期":  0,
		"已":    0,
		"":     0,
	} {
		if got, isKnown := words.Parse(cell); got != want || isKnown != (want != 0) {
			t.Errorf("Parse(%q) = %s, %t, want %s", cell, got, isKnown, want)
		}
	}
}

func TestUnmappedWordsLeaveOutWhatNoMappingRepairs(t *testing.T) {
	words := UnmappedWords{}
	for _, row := range []Row{
		{Fields: [columnCount]string{ColumnStatus: "歇业"}},
		{Fields: [columnCount]string{ColumnStatus: "歇业"}},
		{Fields: [columnCount]string{ColumnStatus: "张三"}, Malformed: true},
		{},
	} {
		words.Add(&row)
	}

	if want := (UnmappedWords{"歇业": 2}); !maps.Equal(words, want) {
		t.Errorf("words = %v, want %v", words, want)
	}
}
