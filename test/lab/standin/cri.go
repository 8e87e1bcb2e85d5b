package main

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"rekindle/test/lab/standin/pods"
)

// calls are the gRPC methods that the agent uses. The field numbers are those of k8s.io/cri-api/pkg/apis/runtime/v1/api.proto. The
// messages are encoded by hand, because gRPC and the generated types would more than double a program that tests copy many times.
var calls = map[string]func(request message, all []pods.Sandbox) (message, error){
	"/grpc.health.v1.Health/Check":                checkHealth,
	"/runtime.v1.RuntimeService/ListPodSandbox":   listSandboxes,
	"/runtime.v1.RuntimeService/ListContainers":   listContainers,
	"/runtime.v1.RuntimeService/ContainerStatus":  containerStatus,
	"/runtime.v1.RuntimeService/StopPodSandbox":   stopSandbox,
	"/runtime.v1.RuntimeService/RunPodSandbox":    runSandbox,
	"/runtime.v1.RuntimeService/RemovePodSandbox": removeSandbox,
	"/runtime.v1.RuntimeService/CreateContainer":  createContainer,
	"/runtime.v1.RuntimeService/StartContainer":   startContainer,
	"/runtime.v1.ImageService/ImageStatus":        imageStatus,
}

// serveCRI answers gRPC calls until the listener is closed.
func serveCRI(l net.Listener) error {
	server := &http.Server{Handler: http.HandlerFunc(serveCall), ReadHeaderTimeout: 10 * time.Second, Protocols: new(http.Protocols)}
	server.Protocols.SetUnencryptedHTTP2(true)
	if err := server.Serve(l); !errors.Is(err, net.ErrClosed) {
		return err
	}
	say("stopped")
	return nil
}

// serveCall answers one call (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
func serveCall(w http.ResponseWriter, r *http.Request) {
	const prefixLen = 5 // a flag for compression, and the length
	w.Header().Set("Content-Type", "application/grpc")
	fail := func(code, text string) {
		w.Header().Set("Grpc-Status", code)
		w.Header().Set("Grpc-Message", text)
	}

	call, ok := calls[r.URL.Path]
	request, err := io.ReadAll(r.Body)
	if !ok || err != nil || len(request) < prefixLen {
		fail("12", "the stand-in does not implement this call")
		return
	}

	var answer message
	all, err := pods.Read()
	if err == nil {
		answer, err = call(request[prefixLen:], all)
	}
	if err != nil {
		fail("2", err.Error())
		return
	}

	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(answer))), answer...)) //nolint:errcheck,gosec // the client has left
}

func checkHealth(message, []pods.Sandbox) (message, error) {
	const serving = 1
	return message{}.number(1, serving), nil
}

func listSandboxes(_ message, all []pods.Sandbox) (answer message, _ error) {
	const notReady = 1
	answer = listDirect()
	for _, s := range all {
		metadata := message{}.text(1, s.Name).text(2, s.UID).text(3, s.Namespace)
		seen := message{}.text(1, "kubernetes.io/config.seen").text(2, s.Seen.Format(time.RFC3339Nano))
		item := message{}.text(1, s.ID).nested(2, metadata).number(4, s.Created.UnixNano()).nested(6, seen)
		if s.Stopped() {
			item = item.number(3, notReady)
		}
		answer = answer.nested(1, item)
	}
	return answer, nil
}

func listContainers(request message, all []pods.Sandbox) (answer message, _ error) {
	only := string(request.field(1).field(3))
	for _, s := range all {
		if only != "" && only != s.ID {
			continue
		}
		for _, c := range s.Containers {
			item := message{}.text(1, c.ID).text(2, s.ID).nested(3, metadataOf(c)).number(6, stateOf(s, c)).number(7, c.Created.UnixNano())
			answer = answer.nested(1, item)
		}
	}
	return answer, nil
}

func containerStatus(request message, all []pods.Sandbox) (message, error) {
	for _, s := range all {
		for _, c := range s.Containers {
			if c.ID != string(request.field(1)) {
				continue
			}
			status := message{}.text(1, c.ID).nested(2, metadataOf(c)).number(3, stateOf(s, c)).number(4, c.Created.UnixNano())
			if c.Exited {
				status = status.number(7, 1) // the exit code
			}
			return message{}.nested(1, status), nil
		}
	}
	return directStatus(request)
}

func stopSandbox(request message, all []pods.Sandbox) (message, error) {
	for _, s := range all {
		if s.ID == string(request.field(1)) {
			return nil, s.Stop()
		}
	}
	return nil, nil // the call is idempotent
}

func metadataOf(c pods.Container) message {
	return message{}.text(1, c.Name).number(2, int64(c.Attempt))
}

func stateOf(s pods.Sandbox, c pods.Container) int64 {
	const running, exited = 1, 2
	if c.Exited || s.Stopped() {
		return exited
	}
	return running
}

// message is an encoded protocol buffer.
type message []byte

func (m message) number(field protowire.Number, value int64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(value)) //nolint:gosec // as protobuf's int64
}

func (m message) nested(field protowire.Number, value message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) text(field protowire.Number, value string) message {
	return m.nested(field, message(value))
}

// field returns a string or nested message, or nil if m does not have it.
func (m message) field(want protowire.Number) message {
	if all := m.fields(want); len(all) > 0 {
		return all[0]
	}
	return nil
}

// fields returns the values of a repeated field.
func (m message) fields(want protowire.Number) (all []message) {
	for len(m) > 0 {
		number, kind, length := protowire.ConsumeField(m)
		if length < 0 {
			return nil
		}
		if number == want && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(m[protowire.SizeTag(number):])
			all = append(all, value)
		}
		m = m[length:]
	}
	return all
}
