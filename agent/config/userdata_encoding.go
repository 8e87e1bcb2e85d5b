package config

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxWraps limits nested compression and encoding. The deepest nesting in practice is base64 of gzip of base64.
const maxWraps = 4

var gzipMagic = []byte{0x1f, 0x8b}

// unwrap decompresses and decodes until neither gzip nor base64 is left. Positions then refer to the decoded text.
func (r *userDataReader) unwrap(l Layer) (Layer, bool) {
	for range maxWraps {
		l.Data = bytes.TrimPrefix(l.Data, utf8BOM)
		switch {
		case bytes.HasPrefix(l.Data, gzipMagic):
			data, err := gunzip(l.Data)
			if err != nil {
				r.fail(withoutData(l), 0, 0, "gzip: "+err.Error(), "compress it again: gzip -9 < FILE")
				return l, false
			}
			l = decoded(l, data)
		case unsupportedEncoding(l.Data) != "":
			r.fail(withoutData(l), 0, 0, "compressed or encoded as "+unsupportedEncoding(l.Data), "use plain UTF-8 text or gzip")
			return l, false
		case isMIME(l.Data) || !looksLikeBase64(l.Data):
			return l, true
		default:
			data, err := decodeBase64(l.Data)
			if err == nil && isKnownForm(data, maxWraps) {
				l = decoded(l, data)
				continue
			}
			// Short input is probably not base64. Leave it to detect.
			if kind := detect(l.Data); kind != "" || len(l.Data) < 64 {
				return l, true
			}
			if err == nil {
				err = errors.New("the decoded content is not in a known form")
			}
			r.fail(l, 1, 1, "looks like base64, but: "+err.Error(), "encode it again: base64 -w0 < FILE; it may have been cut off")
			return l, false
		}
	}
	if bytes.HasPrefix(l.Data, gzipMagic) || looksLikeBase64(l.Data) && len(l.Data) >= 64 {
		r.fail(withoutData(l), 0, 0, fmt.Sprintf("compressed or encoded more than %d times", maxWraps), "encode it once")
		return l, false
	}
	return l, true
}

// decoded returns l with its content replaced by the decoded data.
func decoded(l Layer, data []byte) Layer {
	if !strings.HasSuffix(l.file, " (decoded)") {
		l.file += " (decoded)"
	}
	l.Data, l.skip = data, 0
	return l
}

// withoutData returns l without its content, so that messages do not print binary data.
func withoutData(l Layer) Layer {
	l.Data = nil
	return l
}

func gunzip(data []byte) ([]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	out, err := io.ReadAll(io.LimitReader(z, maxLayer+1))
	if err != nil {
		return nil, err
	}
	if len(out) > maxLayer {
		return nil, errors.New("more than 1 MiB when decompressed")
	}
	return out, nil
}

// unsupportedEncoding returns the name of data's encoding if it is recognized but not supported, or "".
func unsupportedEncoding(data []byte) string {
	for _, f := range []struct{ magic, name string }{
		{"\xff\xfe", "UTF-16"}, {"\xfe\xff", "UTF-16"}, {"\x28\xb5\x2f\xfd", "zstd"}, {"BZh", "bzip2"},
		{"\xfd7zXZ\x00", "xz"}, {"PK\x03\x04", "zip"},
	} {
		if bytes.HasPrefix(data, []byte(f.magic)) {
			return f.name
		}
	}
	return ""
}

// looksLikeBase64 reports whether data contains only base64 characters (either alphabet) and white space.
func looksLikeBase64(data []byte) bool {
	const characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/-_="
	return len(bytes.Trim(data, " \t\r\n")) > 0 && len(bytes.Trim(data, characters+" \t\r\n")) == 0
}

// decodeBase64 decodes either alphabet, with or without padding, broken into lines or not.
func decodeBase64(data []byte) ([]byte, error) {
	text := strings.NewReplacer(" ", "", "\t", "", "\r", "", "\n", "", "-", "+", "_", "/").Replace(string(data))
	text = strings.TrimRight(text, "=")
	return base64.RawStdEncoding.DecodeString(text)
}

// isKnownForm reports whether data is in one of the forms of user-data.
func isKnownForm(data []byte, wraps int) bool {
	if bytes.HasPrefix(data, gzipMagic) {
		return true
	}
	if wraps > 0 && looksLikeBase64(data) {
		if inner, err := decodeBase64(data); err == nil && isKnownForm(inner, wraps-1) {
			return true
		}
	}
	kind := detect(bytes.TrimPrefix(data, utf8BOM))
	return kind != "" && kind != KindNone
}
