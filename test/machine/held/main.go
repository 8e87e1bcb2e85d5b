// Command held stands in for the agent in tests of its socket or its failure. `held serve` answers on the "api" socket passed by systemd.
// `held hang` reports ready and then goes silent. `held ask ADDRESS COUNT` is the client: it opens COUNT connections in sequence and
// requires an answer on each.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/host"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "held:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	switch {
	case len(args) == 1 && args[0] == "hang":
		if err := host.Notify(host.Ready); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	case len(args) == 1 && args[0] == "serve":
		return serve(ctx)
	case len(args) == 3 && args[0] == "ask":
		count, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return ask(args[1], count)
	}
	return fmt.Errorf("usage: held serve | hang | ask ADDRESS COUNT")
}

// serve sends its PID to every client.
func serve(ctx context.Context) error {
	listeners, err := apiproxy.Listeners(ctx, "api")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listeners[0].Close() })
	if err := host.Notify(host.Ready); err != nil {
		return err
	}
	for {
		conn, err := listeners[0].Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintln(conn, os.Getpid()) // the client may be gone
		_ = conn.Close()
	}
}

// ask prints the PID of each server that answered, once and in order.
func ask(address string, count int) error {
	last := ""
	for i := range count {
		conn, err := net.DialTimeout("tcp", address, time.Minute)
		if err != nil {
			return fmt.Errorf("connection %d: %w", i, err)
		}
		if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return err
		}
		answer, err := io.ReadAll(conn)
		_ = conn.Close()
		if err != nil || len(answer) == 0 {
			return fmt.Errorf("connection %d: answered with %q: %w", i, answer, err)
		}
		if string(answer) != last {
			last = string(answer)
			fmt.Print(last)
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}
