// Command unused prints, by role, the permissions that agents have used in tests so far. It fails if `rekindle iam` can print a permission
// that no test used.
package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"rekindle/test/tools/rights"
)

const remedy = "run make test-release, which runs the tests before this one"

func main() {
	log.SetFlags(0)
	ledger, err := os.ReadFile(os.Getenv(rights.LedgerVariable))
	if err != nil {
		log.Fatalf("%v: %s", err, remedy)
	}
	fmt.Print(strings.Join(slices.Compact(slices.Sorted(strings.Lines(string(ledger)))), ""))
	unused, err := rights.Unused(string(ledger))
	if err != nil {
		log.Fatal(err)
	}
	if len(unused) > 0 {
		log.Fatalf("no test used %s: %s, add a scenario, or remove it from operator/iam", strings.Join(unused, ", "), remedy)
	}
	fmt.Println("every permission that rekindle iam prints was used")
}
