package main

import "testing"

// small runs a scenario with 37 minions. That makes 40 Nodes, of which the defaults let 4 restart at once.
func small(t *testing.T, s scenario) result {
	t.Helper()
	s.minions = 37
	r, err := measure(t, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.check(); err != nil {
		t.Error(err)
	}

	inOrder := gossipTime < r.firstTurn && r.firstTurn+masterCount*applyTime < r.mastersDone && r.mastersDone < r.stable
	counted := min(r.recordWrites, r.largestRecord, r.masterRequests, r.minionRequests, r.patches) > 0
	if !inOrder || !counted {
		t.Errorf("got %+v, want times in order, and all counts above 0", r)
	}
	return r
}

func TestCalmRunFillsItsWavesThroughTheAPI(t *testing.T) {
	if r := small(t, scenario{}); r.posts != 0 || r.mostTurns != 4 {
		t.Errorf("got %d reports through the store and %d turns at once, want 0 and 4", r.posts, r.mostTurns)
	}
}

func TestOutageMakesMinionsReportThroughTheStore(t *testing.T) {
	if r := small(t, withOutage); r.posts < int64(r.minions/2) || r.mostTurns != 4 {
		t.Errorf("got %d reports through the store and %d turns at once, want one from most of %d minions, and 4",
			r.posts, r.mostTurns, r.minions)
	}
}
