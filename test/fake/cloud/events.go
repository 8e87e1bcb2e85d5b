package cloud

import "sync"

// Subscriber receives instance events. Callbacks run one at a time, in event order, on a separate goroutine with no locks held, so they
// may call the Cloud. They must return quickly. Any may be nil.
type Subscriber struct {
	OnLaunch    func(*Instance) // it runs for the first time
	OnTerminate func(*Instance) // terminated or shutting down; its IMDS no longer responds
	OnStop      func(*Instance) // powered off; it keeps its disk and address
	OnStart     func(*Instance) // after a stop
	OnAttach    func(*Instance, Volume)
	OnDetach    func(*Instance, Volume)
	OnCards     func(*Instance)      // its interfaces or their addresses have changed
	OnBalance   func([]LoadBalancer) // receives all load balancers after any change
}

// Subscribe adds s. Past events are not replayed.
func (c *Cloud) Subscribe(s Subscriber) {
	c.events.mu.Lock()
	defer c.events.mu.Unlock()
	c.events.subscribers = append(c.events.subscribers, s)
}

// Settle waits until all events so far are delivered. Do not call it from a subscriber.
func (c *Cloud) Settle() {
	c.events.mu.Lock()
	drained := c.events.drained
	c.events.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

// dispatcher delivers events in order. Its goroutine runs only while events are queued.
type dispatcher struct {
	mu          sync.Mutex
	subscribers []Subscriber
	queue       []func(Subscriber)
	drained     chan struct{} // closed when the goroutine ends; nil while there is none
}

func (d *dispatcher) emit(event func(Subscriber)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.queue = append(d.queue, event)
	if d.drained == nil {
		d.drained = make(chan struct{})
		go d.deliver()
	}
}

func (d *dispatcher) deliver() {
	for {
		d.mu.Lock()
		if len(d.queue) == 0 {
			close(d.drained)
			d.drained = nil
			d.mu.Unlock()
			return
		}
		event := d.queue[0]
		d.queue = d.queue[1:]
		subscribers := append([]Subscriber(nil), d.subscribers...)
		d.mu.Unlock()
		for _, s := range subscribers {
			event(s)
		}
	}
}

func (c *Cloud) emitLaunch(i *Instance) {
	c.log.Info("instance launched", "instance", i.ID, "address", i.PrivateIP.String())
	c.events.emit(func(s Subscriber) {
		if s.OnLaunch != nil {
			s.OnLaunch(i)
		}
	})
}

func (c *Cloud) emitTerminate(i *Instance) {
	c.log.Info("instance terminated", "instance", i.ID)
	c.events.emit(func(s Subscriber) {
		if s.OnTerminate != nil {
			s.OnTerminate(i)
		}
	})
}

func (c *Cloud) emitStop(i *Instance) {
	c.log.Info("instance stopped", "instance", i.ID)
	c.events.emit(func(s Subscriber) {
		if s.OnStop != nil {
			s.OnStop(i)
		}
	})
}

func (c *Cloud) emitStart(i *Instance) {
	c.log.Info("instance started", "instance", i.ID)
	c.events.emit(func(s Subscriber) {
		if s.OnStart != nil {
			s.OnStart(i)
		}
	})
}

func (c *Cloud) emitAttach(i *Instance, v Volume) {
	c.events.emit(func(s Subscriber) {
		if s.OnAttach != nil {
			s.OnAttach(i, v)
		}
	})
}

func (c *Cloud) emitDetach(i *Instance, v Volume) {
	c.events.emit(func(s Subscriber) {
		if s.OnDetach != nil {
			s.OnDetach(i, v)
		}
	})
}

// emitCards does nothing for the ID "".
func (c *Cloud) emitCards(instance string) {
	i := c.instances[instance]
	c.events.emit(func(s Subscriber) {
		if s.OnCards != nil && i != nil {
			s.OnCards(i)
		}
	})
}

func (c *Cloud) emitBalance() {
	all := c.loadBalancers()
	c.events.emit(func(s Subscriber) {
		if s.OnBalance != nil {
			s.OnBalance(all)
		}
	})
}
