package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

func nationalLists() []definition {
	return []definition{
		passes("N1-pinned", "The first list has the pinned digest.", func(w *world) {
			w.begin()
			w.Append(w.clock, signBatch(w.draftBatch(event(statuslog.StatusRevoked, start)), w.StatusKey(), func(*batchDraft) {}))
			w.head(accepted)
			w.wantStatus("revoked", start, "fresh")
		}),
		refused("N1-epoch-zero", "A province has the epoch 0.", func(w *world) {
			w.begin()
			w.national(trust.Malformed, set("provinces.0.epoch", 0))
			w.wantAnchor(anchorID, vector.Counts, "")
		}),
	}
}
