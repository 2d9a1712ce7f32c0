package frame

import (
	"bytes"
	"testing"
)

func FuzzRead(f *testing.F) {
	f.Add([]byte("\x07\x00\x00\x00\x01\x00\x00\x00\x02kda"))
	f.Add([]byte("\x07\x00\x00\x00\x01\xff\xff\xff\xffk"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var again bytes.Buffer
		read, err := Read(bytes.NewReader(data))
		if err == nil && (Write(&again, read) != nil || !bytes.HasPrefix(data, again.Bytes())) {
			t.Errorf("Write(Read(%x)) = %x", data, again.Bytes())
		}
	})
}
