package freeports

import "testing"

// Allocate returns free ports, and never the same port twice.
func TestAllocate(t *testing.T) {
	seen := map[int]bool{}
	for range 3 { // each more than a block
		ports, err := Allocate(blockSize + 5)
		if err != nil || len(ports) != blockSize+5 {
			t.Fatalf("Allocate(%d) = %v, %v", blockSize+5, ports, err)
		}

		for _, port := range ports {
			if seen[port] {
				t.Errorf("port %d was given twice", port)
			}

			seen[port] = true
			l, err := listen(port)
			if err != nil {
				t.Errorf("a port that was given is not free: %v", err)
				continue
			}

			l.Close()
		}
	}
}
