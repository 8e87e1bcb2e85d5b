package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"rekindle/test/lab/standin/pods"
	"rekindle/test/lab/standin/root"
)

// direct has the configuration of each sandbox that a client has started without the kubelet, by its ID. Such a sandbox has one
// container, with the same ID, which runs nothing and exits with 0.
var direct sync.Map

func runSandbox(request message, _ []pods.Sandbox) (message, error) {
	config := request.field(1)
	if hostname := config.field(2); hostname != nil { // only a pod with its own network has one
		if err := checkPlugins(); err != nil {
			return nil, err
		}
	}
	if err := pods.CheckRuntime(); err != nil {
		return nil, err
	}

	id := rand.Text()
	direct.Store(id, config)
	return message{}.text(1, id), nil
}

// checkPlugins returns containerd's error if the first CNI configuration names a plugin that the node lacks.
func checkPlugins() error {
	files, _ := filepath.Glob(root.Path("/etc/cni/net.d") + "/*.conflist")
	if len(files) == 0 {
		return nil
	}
	var list struct{ Plugins []struct{ Type string } }
	data, err := os.ReadFile(files[0])
	if err := errors.Join(err, json.Unmarshal(data, &list)); err != nil {
		return err
	}

	for _, plugin := range list.Plugins {
		if _, err := os.Stat(root.Path("/opt/cni/bin/" + plugin.Type)); err != nil {
			return fmt.Errorf("failed to setup network for sandbox: failed to find plugin %q in path [/opt/cni/bin]", plugin.Type)
		}
	}
	return nil
}

func removeSandbox(request message, _ []pods.Sandbox) (message, error) {
	direct.Delete(string(request.field(1)))
	return nil, nil
}

func listDirect() (answer message) {
	for id, config := range direct.Range {
		item := message{}.text(1, id.(string)).nested(2, config.(message).field(1))
		for _, label := range config.(message).fields(6) {
			item = item.nested(5, label)
		}
		answer = answer.nested(1, item)
	}
	return answer
}

func createContainer(request message, _ []pods.Sandbox) (message, error) {
	return message{}.nested(1, request.field(1)), findDirect(request)
}

func startContainer(request message, _ []pods.Sandbox) (message, error) {
	return nil, findDirect(request)
}

func directStatus(request message) (message, error) {
	const exited = 2
	return message{}.nested(1, message{}.nested(1, request.field(1)).number(3, exited)), findDirect(request)
}

func findDirect(request message) error {
	if _, ok := direct.Load(string(request.field(1))); !ok {
		return errors.New("container not found")
	}
	return nil
}

// imageStatus has every image.
func imageStatus(request message, _ []pods.Sandbox) (message, error) {
	return message{}.nested(1, message{}.nested(1, request.field(1).field(1))), nil
}
