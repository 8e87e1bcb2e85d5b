package region

import (
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/vpc"
)

// setCards gives a machine the network interfaces that EC2 says it has.
func (r *Region) setCards(m *Machine) error {
	if !r.Cards {
		return nil
	}

	var all []vpc.NetworkInterface
	for _, card := range r.Cloud.Cards(m.Instance) {
		all = append(all, vpc.NetworkInterface(card))
	}
	return m.Net.SetInterfaces(all)
}

// cardsChanged runs on the cloud's goroutine.
func (r *Region) cardsChanged(i *cloud.Instance) {
	r.power(func(m *Machine) { r.errs = append(r.errs, r.setCards(m)) })(i)
}
