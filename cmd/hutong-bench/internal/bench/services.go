package bench

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	servicesFileBytes = 1_300_000 // as in a patent certificate
	servicesPurpose   = "示例事项"
	queryCallerCount  = 150
)

// ServicesOptions configures MeasureServices.
type ServicesOptions struct {
	Duration    time.Duration // of each measurement
	StoreTime   time.Duration // the store's response time
	MaxCalls    int           // the store's setting maxCalls; 0 means the default
	ClerkCounts []int         // numbers of clerks who fetch files at once
	LinkMbits   int           // speed of each province's link while files are fetched, in Mbit/s
	Progress    func(stage string)
}

func (o ServicesOptions) validate() error {
	if o.Duration < time.Second || o.Duration > time.Hour {
		return fmt.Errorf("--duration is %s, must be between 1s and 1h", o.Duration)
	}

	if o.StoreTime < time.Millisecond || o.StoreTime > time.Second {
		return fmt.Errorf("--store-time is %s, must be between 1ms and 1s", o.StoreTime)
	}

	if err := validateRange("max-calls", 0, 1024, o.MaxCalls); err != nil {
		return err
	}

	if err := validateRange("clerks", 1, 500, o.ClerkCounts...); err != nil {
		return err
	}

	return validateRange("link-mbits", 1, 100_000, o.LinkMbits)
}

// A ServicesReport is the output of `hutong-bench services`.
type ServicesReport struct {
	Bench   string          `json:"bench"`
	Figures ServicesFigures `json:"figures"`
	Ratios  ServicesRatios  `json:"ratios"`
	Files   []*FilesResult  `json:"files"`
}

// ServicesFigures are absolute results. The nodes, the store and all clients share one process.
type ServicesFigures struct {
	IdentityChecks float64 `json:"identity_checks_per_s"`
	Searches       float64 `json:"searches_per_s"`
	Uploads        float64 `json:"uploads_per_s"`
	DialectUploads float64 `json:"gbt36906_uploads_per_s"`
	RefusedUploads int64   `json:"refused_uploads"` // of both kinds
	Cores          int     `json:"cores"`
}

// ServicesRatios compare queries with the same number of callers who call the store directly.
type ServicesRatios struct {
	IdentityChecks float64 `json:"identity_checks_over_direct"`
	Searches       float64 `json:"searches_over_direct"`
}

// A servicesFixture is a home province with a store, and an office in another province.
type servicesFixture struct {
	*nodetest.Federation
	store       *simulatedStore
	home        *localnet.Cluster
	officeNode  *localnet.Node
	officeToken string
}

// MeasureServices measures queries, file retrieval and uploads between two single-node provinces.
// They run in this process, on an in-memory network.
func MeasureServices(ctx context.Context, opts ServicesOptions) (*ServicesReport, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}

	report := &ServicesReport{Bench: "services"}
	report.Figures.Cores = coreCount()
	return report, withServicesFixture(ctx, opts, func(f *servicesFixture) error {
		opts.Progress("identity checks and searches")
		if err := report.measureQueries(ctx, f, opts.Duration); err != nil {
			return fmt.Errorf("measuring queries: %w", err)
		}

		opts.Progress("uploads")
		if err := report.measureUploads(ctx, f, opts.Duration); err != nil {
			return fmt.Errorf("measuring uploads: %w", err)
		}

		for _, clerkCount := range opts.ClerkCounts {
			opts.Progress(fmt.Sprintf("files for %d clerks", clerkCount))
			result, err := f.measureFiles(ctx, clerkCount, opts)
			if err != nil {
				return fmt.Errorf("measuring files for %d clerks: %w", clerkCount, err)
			}

			report.Files = append(report.Files, result)
		}

		return nil
	})
}

func withServicesFixture(ctx context.Context, opts ServicesOptions, use func(*servicesFixture) error) error {
	store := &simulatedStore{responseTime: opts.StoreTime}
	acceptAnyToken := func(string) bool { return true }
	network := memnet.New()
	server := network.NewUnstartedServer(adapter.Handler(store, acceptAnyToken, slog.New(slog.DiscardHandler)))
	server.Start()
	defer server.Close()

	plan := planProvinces(2, 1, 0)
	plan.Network = network
	plan.EnableQueries = true
	plan.Clusters[0].StoreDialect = config.AdapterDialect
	plan.Clusters[0].Configure = func(cfg *config.Config) {
		cfg.Stores[0].Address = server.URL
		cfg.Stores[0].MaxCalls = opts.MaxCalls
		cfg.Services.Rights = []config.QueryPermission{{
			Province:   "*",
			Authority:  "*",
			Operations: []string{"identity", "search", "copy", string(config.OriginalPermission)},
			Types:      []string{nodetest.LicenceType},
			Law:        "benchmark",
		}}
	}

	return withConnectedFederation(ctx, plan, func(f *nodetest.Federation) (err error) {
		home, office := f.Clusters[0], f.Clusters[1]
		issuer := f.Stores[home.Province]
		scan := ofdbuild.File{Name: "Doc_0/Res/scan.jpg", Data: randomBytes(servicesFileBytes, 0xff)}
		store.authority = issuer.Authority.Code
		store.fileHolder = store.newPerson()
		store.fileIdentifier, store.file, err = issuer.Issue(nameOf(store.fileHolder), store.fileHolder, scan)
		if err != nil {
			return err
		}

		return use(&servicesFixture{
			Federation:  f,
			store:       store,
			home:        home,
			officeNode:  office.Nodes[0],
			officeToken: f.Requesters[office.Province].Token,
		})
	})
}

// checkNewPerson checks the identity of a person whom nobody has checked before.
func (f *servicesFixture) checkNewPerson(ctx context.Context) error {
	number := f.store.newPerson()
	return f.checkIdentity(ctx, nameOf(number), number, query.Same)
}

// checkIdentity fails unless the result of the check is want.
func (f *servicesFixture) checkIdentity(ctx context.Context, name, number string, want query.Match) error {
	answer, err := f.officeNode.Client.CheckIdentity(ctx, f.officeToken, api.IdentityCheck{
		Province: f.home.Province,
		Name:     name,
		Number:   number,
		Purpose:  servicesPurpose,
	})
	if err != nil {
		return err
	}

	return require(answer.Match == want, fmt.Sprint("identity check: ", answer.Outcome, " ", answer.Reason))
}

func (f *servicesFixture) search(ctx context.Context) error {
	number := f.store.newPerson()
	answer, err := f.officeNode.Client.Query(ctx, f.officeToken, api.Query{
		Operation: query.OpSearch,
		Province:  f.home.Province,
		Type:      nodetest.LicenceType,
		Holder:    api.Holder{Name: new(nameOf(number)), Number: &number},
		Purpose:   servicesPurpose,
	})
	if err != nil {
		return err
	}

	return require(len(answer.Found) == 1, fmt.Sprint("search: ", answer.Outcome, " ", answer.Reason))
}

// newSharedWorkload returns a workload in which all workers repeat the same call.
func newSharedWorkload(workerCount int, call func() error) *workload {
	return newWorkload(workerCount, 1, func(int) func() error { return call })
}

// measureQueries gives each workload one long turn. In short turns, the callers would mostly wait for
// the last queries to finish.
func (r *ServicesReport) measureQueries(ctx context.Context, f *servicesFixture, duration time.Duration) error {
	if err := f.checkIdentity(ctx, "示例乙", f.store.newPerson(), query.Different); err != nil {
		return err
	}

	direct := newSharedWorkload(queryCallerCount, func() error {
		_, err := f.store.Find(ctx, adapter.FindRequest{Holder: query.Holder{Number: f.store.newPerson()}})
		return err
	})
	checks := newSharedWorkload(queryCallerCount, func() error { return f.checkNewPerson(ctx) })
	searches := newSharedWorkload(queryCallerCount, func() error { return f.search(ctx) })
	for _, load := range []*workload{direct, checks, searches} {
		if err := load.runTurn(duration); err != nil {
			return err
		}
	}

	r.Figures.IdentityChecks = checks.rate()
	r.Figures.Searches = searches.rate()
	r.Ratios.IdentityChecks = checks.ratioTo(direct)
	r.Ratios.Searches = searches.ratioTo(direct)
	return nil
}

// Print writes the report as a table.
func (r *ServicesReport) Print(w io.Writer) {
	fmt.Fprintf(w, "Two single-node provinces, a store and all clients in this process, on %d cores\n\n",
		r.Figures.Cores)
	fmt.Fprintf(w, "%-44s %10s %18s\n", "", "per second", "over direct calls")
	fmt.Fprintf(w, "%-44s %10.0f %18.2f\n", "identity checks", r.Figures.IdentityChecks, r.Ratios.IdentityChecks)
	fmt.Fprintf(w, "%-44s %10.0f %18.2f\n", "searches", r.Figures.Searches, r.Ratios.Searches)
	fmt.Fprintf(w, "%-44s %10.0f\n", "uploads of 1.3 MB to /v1/verify", r.Figures.Uploads)
	fmt.Fprintf(w, "%-44s %10.0f\n", "the same through GB/T 36906", r.Figures.DialectUploads)
	fmt.Fprintf(w, "\n%d uploads were refused.\n", r.Figures.RefusedUploads)

	for _, files := range r.Files {
		fmt.Fprintf(w, "\n%d clerks fetch files of 1.3 MB from the other province\n", files.Clerks)
		fmt.Fprintf(w, "  %-42s %10d\n", "delivered", files.Delivered)
		fmt.Fprintf(w, "  %-42s %10d\n", "told to try later", files.Deferred)
		fmt.Fprintf(w, "  %-42s %10.2f\n", "share of the link in delivered files", files.LinkShare)
		fmt.Fprintf(w, "  %-42s %10.0f\n", "an identity check meanwhile, median, ms", files.IdentityP50)
		fmt.Fprintf(w, "  %-42s %10.0f\n", "a revocation meanwhile, median, ms", files.RevocationP50)
		fmt.Fprintf(w, "  %-42s %10.0f\n", "  the 99th percentile", files.RevocationP99)
	}
}
