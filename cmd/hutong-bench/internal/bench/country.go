package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
)

// CountryOptions configure Country.
type CountryOptions struct {
	Members, Anchors int // anchors of each member
	Progress         func(stage string)
}

// A CountryReport has the times of the coordinator's reads. `hutong national status` makes the first; the page makes all.
type CountryReport struct {
	Bench   string        `json:"bench"`
	Members int           `json:"members"`
	Anchors int           `json:"anchors"`
	Cores   int           `json:"cores"`
	Reads   []CountryRead `json:"reads"`
}

// A CountryRead is one route's times.
type CountryRead struct {
	Path   string  `json:"path"`
	First  float64 `json:"first_ms"`  // while the node still examines the lists
	Median float64 `json:"median_ms"` // of five, a second apart, so that no response is reused
	Bytes  int     `json:"bytes"`
}

// Country measures what the coordinator asks of a node that has the trust lists of all members.
func Country(ctx context.Context, o CountryOptions) (*CountryReport, error) {
	if err := cmp.Or(inRange("members", 2, MaxProvinces, o.Members), inRange("anchors", 1, MaxAnchors, o.Anchors)); err != nil {
		return nil, err
	}
	r := &CountryReport{Bench: "country", Members: o.Members, Anchors: o.Members * o.Anchors, Cores: cores()}
	return r, withTempDir(func(dir string) (err error) {
		o.Progress(fmt.Sprintf("making %d trust lists of %d anchors", o.Members, o.Anchors))
		c, err := newCountry(dir, MirrorOptions{Lists: o.Members, Anchors: o.Anchors, HeadInterval: 30})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		o.Progress("the node's start")
		if err := c.fill(ctx); err != nil {
			return err
		}
		o.Progress("reads")
		return r.measure(ctx, c)
	})
}

// fill starts the node in this process, and gives it all lists.
func (c *country) fill(ctx context.Context) error {
	for i := range c.others {
		if err := c.send(i, 0, 0); err != nil {
			return err
		}
	}
	if err := c.Start(); err != nil {
		return err
	}
	for _, raw := range c.Raws() {
		if err := c.Clusters[0].PublishNational(ctx, raw); err != nil {
			return err
		}
	}
	if err := c.Clusters[0].PublishList(ctx, c.own.Lists[0].Raw); err != nil {
		return err
	}
	return cmp.Or(c.awaitData(ctx, c.node), nodetest.WaitReady(ctx, c.node))
}

func (r *CountryReport) measure(ctx context.Context, c *country) error {
	for _, path := range []string{"/v1/country", "/v1/national-drafts", "/v1/country/changes", "/v1/credential-types", "/v1/country/members/" + string(c.others[0].Code)} {
		read, took := CountryRead{Path: path}, latencies{}
		for range 6 {
			start := time.Now()
			raw, err := c.node.Client.Raw(ctx, path)
			took, read.Bytes = append(took, time.Since(start)), len(raw)
			if err := cmp.Or(err, localnet.Sleep(ctx, time.Second)); err != nil {
				return fmt.Errorf("reading %s: %w", path, err)
			}
		}
		read.First, _ = took[:1].percentiles(time.Millisecond, 1)
		read.Median, _ = took[1:].percentiles(time.Millisecond, 1)
		r.Reads = append(r.Reads, read)
	}
	return nil
}

// Print writes the report as a table.
func (r *CountryReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%d members, %d anchors, %d cores\n%-32s %9s %9s %9s\n", r.Members, r.Anchors, r.Cores, "", "first ms", "median ms", "bytes")
	for _, read := range r.Reads {
		fmt.Fprintf(w, "%-32s %9.1f %9.1f %9d\n", read.Path, read.First, read.Median, read.Bytes)
	}
}
