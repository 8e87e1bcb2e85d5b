package plan

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"go.yaml.in/yaml/v4"
)

// Diff writes the differences between two plans, item by item in boot order, with three lines of context. It reports whether the plans
// differ.
func Diff(w io.Writer, old, next *Plan, color bool) (changed bool, err error) {
	var out bytes.Buffer
	paint := func(code, line string) {
		if color {
			line = "\x1b[" + code + "m" + line + "\x1b[0m"
		}
		out.WriteString(line + "\n")
	}
	colors := map[byte]string{'+': "32", '-': "31", '@': "36", ' ': "0"}
	before, after := items(old), items(next)
	for _, key := range union(before, after) {
		a, had := lookup(before, key)
		b, has := lookup(after, key)
		if had && has && a == b {
			continue
		}
		mark := "~ "
		if !had {
			mark = "+ "
		} else if !has {
			mark = "- "
		}
		paint("1", mark+key)
		for _, line := range unifiedDiff(splitLines(a), splitLines(b), 3) {
			paint(colors[line[0]], strings.TrimSuffix(line, "\n"))
		}
	}
	_, err = w.Write(out.Bytes())
	return out.Len() > 0, err
}

type item struct{ key, text string }

// items splits a plan into the items that are diffed separately.
func items(p *Plan) (all []item) {
	add := func(key string, v any) {
		text, err := yaml.Dump(v, yaml.WithLineWidth(-1))
		if err != nil {
			text = []byte(err.Error() + "\n")
		}
		all = append(all, item{key, string(text)})
	}
	add("plan", map[string]string{"cluster": p.Cluster, "role": p.Role, "node": p.Node})
	for _, d := range p.Dirs {
		add("dir "+d.Path, d)
	}
	for _, a := range p.Assets {
		add("asset "+a.Object+" at "+a.Path, a)
	}
	for _, a := range p.Authorities {
		add("CA "+a.Name, a)
	}
	for _, c := range p.Certs {
		add("cert "+c.Path, c)
	}
	for _, e := range p.Etcd {
		add("etcd "+e.Name, e)
	}
	for _, f := range p.Files {
		head := fmt.Sprintf("# mode %04o\n", uint32(f.Mode))
		if f.From != "" {
			head += fmt.Sprintf("# from %s\n", f.From)
		}
		if f.KMS != "" {
			head += fmt.Sprintf("# with the KMS provider %s\n", f.KMS)
		}
		for _, in := range f.Inputs {
			head += fmt.Sprintf("# input %s\n", in)
		}
		if f.Exclusive != "" {
			head += fmt.Sprintf("# exclusive while %s runs\n", f.Exclusive)
		}
		all = append(all, item{"file " + f.Path, head + f.Content})
	}
	for i, u := range p.Units {
		add("unit "+u.Name, u)
		all[len(all)-1].text += fmt.Sprintf("# started as number %d\n", i+1)
	}
	for _, text := range p.Warnings {
		all = append(all, item{"warning: " + text, ""})
	}
	return all
}

func lookup(list []item, key string) (string, bool) {
	i := slices.IndexFunc(list, func(i item) bool { return i.key == key })
	if i < 0 {
		return "", false
	}
	return list[i].text, true
}

// union returns the keys of both lists in the order of after. Removed keys keep their old position.
func union(before, after []item) []string {
	var keys []string
	for _, i := range after {
		keys = append(keys, i.key)
	}
	for n, i := range before {
		if slices.Contains(keys, i.key) {
			continue
		}
		at := 0
		if n > 0 {
			at = slices.Index(keys, before[n-1].key) + 1
		}
		keys = slices.Insert(keys, at, i.key)
	}
	return keys
}

// unifiedDiff returns the unified diff of a and b, with contextLines lines of context.
func unifiedDiff(a, b []string, contextLines int) []string {
	text, _ := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{A: a, B: b, Context: contextLines}) // writing to memory cannot fail
	return slices.Collect(strings.Lines(text))
}

// splitLines returns the newline-terminated lines of text. It marks a missing final newline.
func splitLines(text string) []string {
	if text == "" {
		return nil
	}
	if !strings.HasSuffix(text, "\n") {
		text += "  (no line end)\n"
	}
	return slices.Collect(strings.Lines(text))
}
