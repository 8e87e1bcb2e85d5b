// Package stored unwraps the values that an API server keeps in etcd.
package stored

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
)

// Frame begins a value that --storage-compression-config has wrapped. The algorithm and a checksum follow
// (pkg/storage/value/compression/format.go in Kubernetes' apiserver).
const Frame = "\x00k8s"

const (
	headerSize = len(Frame) + 5
	verbatim   = 0
	deflated   = 1
	// maxSize is far above what etcd accepts in one request.
	maxSize = 64 << 20
)

var errUnknown = errors.New("it is not an object in protobuf or JSON")

// Object returns the protobuf or the JSON in a value. It fails for an encrypted value, and for any form that it does not know.
func Object(value []byte) (object []byte, err error) {
	if bytes.HasPrefix(value, []byte(Frame)) && len(value) > headerSize {
		if value, err = unframe(value[len(Frame)], value[headerSize:]); err != nil {
			return nil, err
		}
	}
	if !bytes.HasPrefix(value, []byte("k8s\x00")) && !bytes.HasPrefix(value, []byte("{")) {
		return nil, errUnknown
	}
	return value, nil
}

func unframe(algorithm byte, body []byte) ([]byte, error) {
	if algorithm == verbatim {
		return body, nil
	}
	size, width := binary.Uvarint(body)
	if algorithm != deflated || width <= 0 || size > maxSize {
		return nil, errUnknown
	}

	plain := make([]byte, size)
	_, err := io.ReadFull(flate.NewReader(bytes.NewReader(body[width:])), plain)
	return plain, err
}
