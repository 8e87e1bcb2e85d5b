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
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"rekindle/agent/config"
	"rekindle/operator/directory"
	"rekindle/operator/directory/repository"
)

// maxInput bounds what is read of a configuration, in bytes.
const maxInput = 1 << 20

// readInput reads a file, or standard input for "-".
func readInput(stdin io.Reader, name string) ([]byte, error) {
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		stdin = f
	}

	data, err := io.ReadAll(io.LimitReader(stdin, maxInput+1))
	if len(data) > maxInput {
		return nil, fmt.Errorf("%s: larger than 1 MiB: is it the right file? Publish large files as objects, and name them with `from:`", name)
	}
	return data, err
}

// configFile returns the cluster.yaml of a directory, or any other name as it is.
func configFile(name string) string {
	if name != "-" && isDirectory(name) {
		return filepath.Join(name, directory.ClusterFile)
	}
	return name
}

// readLayers reads configurations in any form that user-data can have.
func readLayers(stdin io.Reader, names []string) (all []config.Layer, problems config.Problems, err error) {
	for _, name := range names {
		name = configFile(name)
		data, err := readInput(stdin, name)
		if err != nil {
			return nil, nil, err
		}
		layers, found := repository.Settings(name, data)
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

// directoryOf returns the directory that a flag names, or nil if path is empty.
func directoryOf(flag, path string) (fs.FS, error) {
	if path == "" {
		return nil, nil
	}
	if !isDirectory(path) {
		return nil, exit{exitUsage, fmt.Errorf("%s %s: there is no such directory", flag, path)}
	}
	return os.DirFS(path), nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// checkArches rejects an architecture that nodes cannot have.
func checkArches(arches []string) error {
	for _, arch := range arches {
		if !slices.Contains(directory.Architectures, arch) {
			return fmt.Errorf("--arch %s: write amd64 or arm64", arch)
		}
	}
	return nil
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
	line, err := bufio.NewReader(keyboard).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if strings.TrimSpace(line) != want {
		return exit{exitFailed, errors.New("nothing was done: the answer does not match")}
	}
	return nil
}

// askPassword reads a line from the terminal without showing it. Ctrl-C and Ctrl-D end the prompt.
func askPassword(prompt string) (password string, err error) {
	before, err := term.MakeRaw(int(os.Stdin.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, term.Restore(int(os.Stdin.Fd()), before)) }()

	password, err = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{keyboard, os.Stderr}, "").ReadPassword(prompt)
	switch {
	case errors.Is(err, io.EOF):
		fmt.Fprint(os.Stderr, "\r\n")
		return "", errors.New("none was typed")
	case errors.Is(err, term.ErrPasteIndicator):
		return password, nil
	}
	return password, err
}
