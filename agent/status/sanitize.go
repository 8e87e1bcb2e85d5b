package status

import (
	"reflect"

	"rekindle/internal/human"
	"rekindle/internal/secret"
)

// Length limits for text from other machines, in bytes.
const (
	etcdTextLimit      = 600
	discoveryTextLimit = 600
	nodeTextLimit      = 600
	checkTextLimit     = 300
	waitTextLimit      = 300 // the last result of a wait
	instanceIDLimit    = 32  // an instance ID has at most 19 characters
)

// sanitize makes text safe for a world-readable file. It removes credentials in URLs and control characters, and limits the length.
func sanitize(text string, limit int) string {
	return human.Truncate(human.OneLine(secret.Mask(text)), limit)
}

// Sanitized returns a deep copy of what other machines have written, with all strings sanitized and nil slices made empty.
func Sanitized[T any](value T) T { return sanitizedCopy(value, nodeTextLimit) }

// sanitizedCopy returns a deep copy with all strings sanitized.
func sanitizedCopy[T any](value T, limit int) T {
	return deepCopy(value, func(text string) string { return sanitize(text, limit) })
}

// deepCopy returns a copy with edit applied to its strings. Nil slices become empty slices, except inside zero structs.
func deepCopy[T any](value T, edit func(string) string) T {
	copyInto(reflect.ValueOf(&value).Elem(), edit)
	return value
}

func copyInto(v reflect.Value, edit func(string) string) {
	switch {
	case !v.CanSet(): // unexported fields of time.Time
	case v.Kind() == reflect.String && edit != nil:
		v.SetString(edit(v.String()))
	case v.Kind() == reflect.Pointer && !v.IsNil():
		to := reflect.New(v.Type().Elem())
		to.Elem().Set(v.Elem())
		v.Set(to)
		copyInto(to.Elem(), edit)
	case v.Kind() == reflect.Slice:
		to := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(to, v)
		v.Set(to)
		for i := range v.Len() {
			copyInto(v.Index(i), edit)
		}
	case v.Kind() == reflect.Map:
		to := reflect.MakeMap(v.Type())
		for each := v.MapRange(); each.Next(); {
			to.SetMapIndex(each.Key(), each.Value())
		}
		v.Set(to)
	case v.Kind() == reflect.Struct && !v.IsZero():
		for i := range v.NumField() {
			copyInto(v.Field(i), edit)
		}
	}
}
