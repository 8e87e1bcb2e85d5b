package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

// forwarder is a load balancer port. It forwards each connection to a server chosen by dial.
type forwarder struct {
	net.Listener
	dial func() (net.Conn, error)
	open sync.WaitGroup
}

func forward(at netip.AddrPort, dial func() (net.Conn, error)) (*forwarder, error) {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", at.String())
	if err != nil {
		return nil, err
	}
	f := &forwarder{Listener: l, dial: dial}
	f.open.Go(f.serve)
	return f, nil
}

// Address returns the listening address.
func (f *forwarder) Address() string { return f.Addr().String() }

func (f *forwarder) Close() error {
	err := f.Listener.Close()
	f.open.Wait()
	return err
}

func (f *forwarder) serve() {
	for {
		client, err := f.Accept()
		if err != nil {
			return // closed
		}
		go f.carry(client) // ends with the client, or with the machines
	}
}

func (f *forwarder) carry(client net.Conn) {
	defer client.Close()
	server, err := f.dial()
	if err != nil {
		return // the client sees a closed connection, as from a balancer without healthy targets
	}
	defer server.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(client, server)
	_ = client.Close()
	<-done
}

// ready runs an HTTP health check. Like AWS, it does not verify certificates.
func ready(url string) error {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
