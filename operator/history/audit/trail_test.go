package audit

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/store/storekey"
	"rekindle/operator/history/objects"
)

func TestEveryRecordArrivesOnce(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			m, random := newMaster(t), rand.New(rand.NewPCG(seed, 0))
			for range 40 {
				m.write(1 + random.IntN(8))
				switch yes := random.IntN(2) == 0; random.IntN(4) {
				case 0:
					m.rotate(yes)
				case 1:
					m.store.away.Store(yes)
				case 2:
					m.store.mute.Store(yes)
				case 3:
					m.kill()
					m.start()
				}
			}
			m.write(1) // only a record makes the API server rotate
			time.AfterFunc(time.Minute, func() { m.store.away.Store(false); m.store.mute.Store(false) })
			m.must(m.uploader.Finish(t.Context()))
			m.kill()

			got, gaps := m.read()
			gaps = slices.DeleteFunc(gaps, func(g Gap) bool { return g.Instance == "" }) // the time after its end
			if len(got) != m.written || !slices.IsSorted(got) || len(slices.Compact(got)) != m.written || len(gaps) > 0 {
				t.Errorf("seed %d: got %v with the gaps %v, want 1 to %d", seed, got, gaps, m.written)
			}
		})
	}
}

func TestEveryLossIsReported(t *testing.T) {
	stored := func(m *master, i int) string {
		all, err := m.store.Blobs(m.Context(), storekey.Audit)
		m.must(err)
		return all[i].Key
	}
	for name, c := range map[string]struct {
		happen func(*master)
		want   string
		most   int // lost records
	}{
		"an idle master":   {func(*master) { time.Sleep(10 * time.Minute) }, "", 0},
		"an orderly end":   {func(m *master) { m.must(m.uploader.Finish(m.Context())); m.kill() }, "no master has uploaded", 0},
		"a kill":           {func(m *master) { m.kill() }, "it was killed", 5},
		"a deleted object": {func(m *master) { m.must(m.store.Delete(m.Context(), stored(m, 2))) }, "the store lacks 1 object", 6},
		"expired objects": {func(m *master) {
			m.must(m.store.Delete(m.Context(), stored(m, 0)), m.store.Delete(m.Context(), stored(m, 0)))
		}, "have expired", 6},
		"a damaged object": {func(m *master) {
			data, version, _ := m.store.Get(m.Context(), stored(m, 2))
			_, err := m.store.Put(m.Context(), stored(m, 2), data[:len(data)-3], version)
			m.must(err)
		}, "is damaged", 6},
		"a file that is rotated away in an outage": {func(m *master) {
			m.store.away.Store(true)
			m.write(20)
			m.must(os.Remove(m.rotate(false)))
			m.write(20)
			m.store.away.Store(false)
		}, "rotated away", 20},
		"a power cut": {func(m *master) {
			m.kill()
			m.must(os.Remove(m.path("running")))
			m.start()
		}, "has crashed", 0},
		"half a line": {func(m *master) { m.append(record(`"a":1`)[:60] + "\x00\x00"); m.write(3) }, "a line is no record", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMaster(t)
			synctest.Wait()
			m.write(23)
			c.happen(m)
			time.Sleep(3 * time.Minute)
			synctest.Wait()

			got, gaps := m.read()
			said := fmt.Sprint(gaps)
			wrong := (c.want == "") != (len(gaps) == 0) || strings.Contains(said, "killed") != (name == "a kill")
			if lost := m.written - len(got); lost < 0 || lost > c.most || !strings.Contains(said, c.want) || wrong {
				t.Errorf("%s: %d records are lost, with the gaps %s; want at most %d, and %q", name, lost, said, c.most, c.want)
			}
		})
	}
}

func TestWhoHasDeleted(t *testing.T) {
	const fields = `"user":{"username":%q},"verb":%q,"responseStatus":{"code":%s},"requestURI":"/api?%s",` +
		`"objectRef":{"resource":"pods","namespace":"shop","name":%q,"subresource":%q}`
	for requests, want := range map[string]string{ // user, verb, code, query, name, subresource
		"alice,delete,200,,web, kubelet,delete,200,,web, set,create,201,,web,":            "alice",
		"alice,delete,200,,web, set,create,201,,web, bob,create,201,,web,eviction":        "bob",
		"eve,delete,403,,web, eve,delete,200,dryRun=All,web, eve,delete,200,,db,":         "",
		"cleaner,deletecollection,200,,, kubelet,delete,200,,web,":                        "cleaner",
		"cleaner,deletecollection,200,labelSelector=a,,":                                  "perhaps cleaner",
		"cleaner,deletecollection,200,labelSelector=a,, system:node:i-1,delete,200,,web,": "perhaps cleaner",
		"cleaner,deletecollection,200,labelSelector=a,, alice,delete,200,,web,":           "alice",
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMaster(t)
			for request := range strings.FieldsSeq(requests) {
				time.Sleep(50 * time.Second)
				p := strings.Split(request, ",")
				m.append(record(fmt.Sprintf(fields, p[0], p[1], p[2], p[3], p[4], p[5])))
			}
			m.must(m.uploader.Finish(t.Context()))

			d := Deleters{Store: m.store, LookBack: 5 * time.Minute}
			if got, err := d.Who(t.Context(), objects.Ref{Type: "pods", Namespace: "shop", Name: "web"}, time.Now()); got != want || err != nil {
				t.Errorf("%s: got %q, %v; want %q", requests, got, err, want)
			}
		})
	}
}

// Whatever the file holds, the store gets the record that follows.
func FuzzLog(f *testing.F) {
	for _, seed := range []string{"", "\n\n", "null\n", "\x00\x00", `{"stageTimestamp":`, "2027 AUDIT: id=1\n\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		synctest.Test(t, func(t *testing.T) {
			m := newMaster(t)
			m.append(text)
			m.write(1)
			m.must(m.uploader.Finish(t.Context()))
			if got, _ := m.read(); !slices.Equal(got, []int{1}) {
				t.Errorf("got %v, want the record", got)
			}
		})
	})
}
