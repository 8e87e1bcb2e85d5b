package metrics

// Exported for package metrics_test, which checks the docs against packages that import this one.
var (
	FullMetrics = fullMetrics
	Scrape      = scrape
)

// Update is the flag -update.
var Update = update
