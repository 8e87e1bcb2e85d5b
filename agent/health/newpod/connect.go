package newpod

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Verb is the agent's hidden command that runs in the pod. It calls Connect, and exits with ExitCode.
const Verb = "probe-connect"

// The Service leads to any of the API servers, and one of them may just have stopped. So a connection is tried several times. All tries
// fit into the two seconds for which the kubelet lets an unknown container run.
const (
	connectTries   = 3
	connectTimeout = 500 * time.Millisecond
)

// Verb answers with its exit code. Other codes mean that the program did not get that far.
const (
	exitSilent      = 10
	exitRefused     = 11
	exitUnreachable = 12
)

var exitTexts = map[int32]string{exitSilent: "no answer", exitRefused: "connection refused", exitUnreachable: "it is unreachable"}

// Connect opens a TCP connection to a Service, and closes it.
func Connect(ctx context.Context, address netip.AddrPort) error {
	return connect(ctx, address, (&net.Dialer{Timeout: connectTimeout}).DialContext)
}

func connect(ctx context.Context, address netip.AddrPort, dial func(context.Context, string, string) (net.Conn, error)) error {
	var last error
	for range connectTries {
		conn, err := dial(ctx, "tcp", address.String())
		if err == nil {
			conn.Close()
			return nil
		}
		last = err
	}
	return last
}

// ExitCode returns Verb's exit code for an error from Connect.
func ExitCode(err error) int {
	failed, ok := errors.AsType[net.Error](err)
	switch {
	case ok && failed.Timeout():
		return exitSilent
	case errors.Is(err, syscall.ECONNREFUSED):
		return exitRefused
	}
	return exitUnreachable
}

// exitError returns what Verb's exit code says.
func exitError(code int32, address netip.AddrPort) error {
	text, known := exitTexts[code]
	switch {
	case code == 0:
		return nil
	case known:
		return fmt.Errorf("a new pod does not reach the Service `kubernetes` at %s: %s", address, text)
	}
	return fmt.Errorf("%w: its container has exited with code %d", errImpossible, code)
}
