package main

import "testing"

// With 37 minions there are 40 Nodes, of which the defaults let 4 restart at once.
func TestSmallCluster(t *testing.T) {
	r, err := measure(t, 37)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.check(); err != nil {
		t.Error(err)
	}

	inOrder := prepareTime <= r.firstTurn && r.firstTurn+masters*applyTime < r.mastersDone && r.mastersDone < r.stable
	if !inOrder || r.mostTurns != 4 || r.writes == 0 || r.largestRecord == 0 || r.requests == 0 {
		t.Errorf("got %+v, want times in order, 4 turns at once, and all counts above 0", r)
	}
}
