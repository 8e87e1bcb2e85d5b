package log

import (
	"log/slog"
	"slices"

	"rekindle/internal/secret"
)

// redact is a slog.HandlerOptions.ReplaceAttr. Groups are the names of the groups that the attribute is in.
func redact(groups []string, a slog.Attr) slog.Attr {
	if secret.IsName(a.Key) || slices.ContainsFunc(groups, secret.IsName) {
		return slog.String(a.Key, secret.Hidden)
	}
	switch v := a.Value; v.Kind() {
	case slog.KindString:
		if s := v.String(); s != "" {
			return slog.String(a.Key, secret.Mask(s))
		}
	case slog.KindAny:
		if err, ok := v.Any().(error); ok {
			return slog.String(a.Key, secret.Mask(err.Error()))
		}
	}
	return a
}
