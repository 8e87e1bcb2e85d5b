package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/term"

	"rekindle/agent/config"
)

// maxInput bounds what is read from standard input, in bytes.
const maxInput = 1 << 20

// readInput reads a file, or standard input for "-".
func readInput(stdin io.Reader, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(stdin, maxInput+1)) // one byte too many makes the parser refuse it
	}
	return os.ReadFile(name)
}

// readLayers reads configurations in any form that user-data can have.
func readLayers(stdin io.Reader, names []string) (all []config.Layer, problems config.Problems, err error) {
	for _, name := range names {
		data, err := readInput(stdin, name)
		if err != nil {
			return nil, nil, err
		}
		layers, _, found := config.Read(name, data)
		all, problems = append(all, layers...), append(problems, found...)
	}
	return all, problems, nil
}

// readJSON decodes a file, rejecting unknown fields.
func readJSON(path string, into any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		return fmt.Errorf("%s: it is UTF-16: save it as UTF-8", path)
	}
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// directory returns path as a file system, or nil if path is empty.
func directory(path string) fs.FS {
	if path == "" {
		return nil
	}
	return os.DirFS(path)
}

// confirm prompts the user to type want, unless yes is set.
func confirm(yes bool, want string, out io.Writer) error {
	if yes {
		return nil
	}
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return exit{exitUsage, errors.New("nothing was done: there is no terminal to confirm it. In a script, give --yes")}
	}
	fmt.Fprintf(out, "Type %s to continue: ", want)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if strings.TrimSpace(line) != want {
		return exit{exitFailed, errors.New("nothing was done: the answer does not match")}
	}
	return nil
}
