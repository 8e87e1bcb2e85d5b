package config

import (
	_ "embed"
	"reflect"
	"strings"
	"time"
)

// fieldComments has a line "Type.Field: text" for each field. `make golden` writes it, and only JSONSchema reads it.
//
//go:embed descriptions.txt
var fieldComments string

// schemaNode is one node of a JSON Schema.
type schemaNode = map[string]any

// JSONSchema returns the schema of cluster.yaml and user-data (JSON Schema, draft 7), for editors. It describes keys and types. Load
// checks much more.
func JSONSchema() map[string]any {
	root := schemaOf(reflect.ValueOf(*Default()), "")
	fields, _ := root["properties"].(schemaNode)

	shared := schemaNode{}
	for _, key := range sectionKeys {
		target, _ := fields[key].(schemaNode)
		shared[key] = schemaNode{"$ref": "#/properties/" + key, "description": target["description"]}
	}
	section := schemaNode{"type": orNull("object"), "properties": shared, "additionalProperties": false}
	for key, text := range map[string]string{
		rolesKey: "Settings for the nodes of one role, by its name. They override the rest of this file.",
		poolsKey: "Settings for the nodes of one pool, by the name in their `pool`. They override those of the role.",
	} {
		fields[key] = schemaNode{"type": orNull("object"), "additionalProperties": section, "description": text}
	}
	fields[includeKey] = schemaNode{"type": orNull("array", "string"), "items": schemaNode{"type": "string"},
		"description": "Files of the same repository with more settings, by their paths from this file. This file overrides them."}

	root["$schema"], root["title"] = "http://json-schema.org/draft-07/schema#", "rekindle's configuration"
	return root
}

// orNull returns a list of types that includes null, which resets any setting to its default.
func orNull(types ...string) []string { return append(types, "null") }

// schemaOf describes the type of v, with v as its default.
func schemaOf(v reflect.Value, tag reflect.StructTag) schemaNode {
	t := v.Type()
	switch t.Kind() {
	case reflect.Struct:
		fields := schemaNode{}
		for _, f := range fieldsOf(t) {
			property := schemaOf(v.Field(f.index), t.Field(f.index).Tag)
			property["description"] = fieldDescription(t, t.Field(f.index))
			fields[f.name] = property
		}
		return schemaNode{"type": orNull("object"), "properties": fields, "additionalProperties": false}
	case reflect.Slice:
		return schemaNode{"type": orNull("array"), "items": schemaOf(reflect.Zero(t.Elem()), tag)}
	case reflect.Map:
		if kind := t.Elem().Kind(); kind == reflect.String || kind == reflect.Pointer {
			return schemaNode{"type": orNull("object"), "additionalProperties": schemaNode{"type": orNull("string", "number", "boolean")}}
		}
		return schemaNode{"type": orNull("object"), "additionalProperties": schemaOf(reflect.Zero(t.Elem()), "")}
	case reflect.Interface:
		return schemaNode{}
	}
	return scalarSchema(v, tag)
}

// fieldDescription returns a field's text in the manual, with the format and range that the schema does not otherwise show.
func fieldDescription(owner reflect.Type, f reflect.StructField) string {
	_, rest, _ := strings.Cut(fieldComments, "\n"+owner.Name()+"."+f.Name+": ")
	text, _, _ := strings.Cut(rest, "\n")

	if f.Type == reflect.TypeFor[time.Duration]() {
		text += " A duration, such as 30s, 5m or 1h30m."
	}
	if f.Type == reflect.TypeFor[Ref]() {
		text += " A reference: s3:path/in/store, s3://bucket/key, ssm:/parameter or file:/path."
	}
	if low, high, ok := strings.Cut(f.Tag.Get("within"), " "); ok {
		text += " From " + low + " to " + high + "."
	}
	return text
}

func scalarSchema(v reflect.Value, tag reflect.StructTag) schemaNode {
	s, value := schemaNode{"type": orNull("string")}, v.Interface()
	switch d, isDuration := value.(time.Duration); {
	case isDuration:
		value = d.String()
	case v.CanInt():
		s["type"] = orNull("integer")
	case v.Kind() == reflect.Bool:
		s["type"] = orNull("boolean")
	}
	if !v.IsZero() {
		s["default"] = value
	}

	if choices := strings.Fields(tag.Get("oneof")); len(choices) > 0 {
		values := []any{nil}
		for _, choice := range choices {
			values = append(values, choice)
		}
		s["enum"] = values
	}
	return s
}
