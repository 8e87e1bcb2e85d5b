package log

import (
	"context"
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"rekindle/internal/secret"
)

// field is a flattened attribute: its enclosing groups and key, and its value as text.
type field struct {
	path  []string
	value string
}

// handler accumulates groups and attributes, and passes each record to write with all of its fields. Loggers share it, so it is copied
// and never modified.
type handler struct {
	level  slog.Leveler
	write  func(r slog.Record, fields []field) error
	groups []string // currently open groups
	fields []field  // fields added by WithAttrs
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level.Level() }

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	c := *h
	if name != "" {
		c.groups = append(slices.Clip(h.groups), name)
	}
	return &c
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	c := *h
	c.fields = slices.Clip(h.fields)
	for _, a := range attrs {
		c.fields = appendFields(c.fields, h.groups, a)
	}
	return &c
}

// Handle implements slog.Handler.
func (h *handler) Handle(_ context.Context, r slog.Record) error {
	fields := slices.Clip(h.fields)
	r.Attrs(func(a slog.Attr) bool {
		fields = appendFields(fields, h.groups, a)
		return true
	})
	return h.write(r, fields)
}

// appendFields flattens groups. As slog requires, it drops empty attributes and groups and inlines unnamed groups.
func appendFields(fields []field, groups []string, a slog.Attr) []field {
	a.Value = a.Value.Resolve()
	if a.Value.Kind() == slog.KindGroup {
		if a.Key != "" {
			groups = append(slices.Clip(groups), a.Key)
		}
		for _, member := range a.Value.Group() {
			fields = appendFields(fields, groups, member)
		}
		return fields
	}
	if a.Equal(slog.Attr{}) {
		return fields
	}
	value := secret.Hidden
	if !secret.IsName(a.Key) && !slices.ContainsFunc(groups, secret.IsName) {
		value = secret.Mask(text(a.Value))
	}
	return append(fields, field{path: append(slices.Clip(groups), a.Key), value: value})
}

// text formats a value using its own text representation, falling back to JSON.
func text(v slog.Value) string {
	switch v.Kind() {
	case slog.KindTime:
		return v.Time().Format(time.RFC3339Nano)
	case slog.KindAny:
		switch x := v.Any().(type) {
		case error:
			return x.Error()
		case fmt.Stringer:
			return x.String()
		case encoding.TextMarshaler:
			if b, err := x.MarshalText(); err == nil {
				return string(b)
			}
		case []byte:
			return string(x)
		default:
			if r := reflect.ValueOf(x); r.Kind() == reflect.String { // a named string type, such as reasons.Reason
				return r.String()
			}
			if b, err := json.Marshal(x); err == nil {
				return string(b)
			}
		}
	}
	return v.String()
}
