package consensus

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Reading is one moment of the registry: the View, and the events that belong to it.
type Reading = reading.Reading

// The Token Status Lists that the province publishes: which there are, and whose status stands where.
type (
	// A PublicList is one of the lists.
	PublicList = state.PublicList
	// A Placed is whose place it is.
	Placed = state.Placed
	// A Place is where the status of a credential stands for those who know Token Status Lists.
	Place = reading.Place
)

// PublicListSize is how many places a list has, and MaxPlaces how many are given at once.
const (
	PublicListSize = state.PublicListSize
	MaxPlaces      = state.MaxPlaces
)

// view returns the newest View alone.
func (r *Registry) view() *registry.View {
	d := r.Reading()
	defer d.Close()
	return d.View
}

// publish makes what the machine holds the newest reading. It is called by the goroutine that owns the machine.
func (r *Registry) publish() {
	v, err := r.store.View()
	if err != nil {
		r.fail(fmt.Errorf("taking a view of the state: %w", err))
		return
	}
	view := r.machine.View()
	view.Reads = r.cfg.Reads
	if err := r.readings.Publish(view, v); err != nil {
		r.cfg.Logger.Error("an old view of the state was not closed", "error", err)
	}
	r.maker.Set(r.machine.Builders())
}
