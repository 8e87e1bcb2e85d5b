package main

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"

	"rekindle/test/bench"
	"rekindle/test/fake/cloud"
)

// master is the join server's process.
type master struct {
	serving
	roots   []*x509.Certificate
	process *bench.Process
}

// startMaster launches the master's instance and starts the server, with the instance's credentials.
func startMaster(ctx context.Context, c *cloud.Cloud, api, profile string) (*master, error) {
	i, err := c.Launch(cloud.InstanceSpec{Role: masterRole})
	if err != nil {
		return nil, err
	}
	has := c.Credentials(i.ID)
	command := bench.Again(ctx, "serve")
	command.Env = append(command.Env, "AWS_ACCESS_KEY_ID="+has.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+has.SecretAccessKey,
		"AWS_SESSION_TOKEN="+has.SessionToken, "AWS_EC2_METADATA_DISABLED=true")
	process, err := bench.Start(command)
	if err != nil {
		return nil, err
	}
	m := &master{process: process}
	if err := process.Ask(order{c.AccountID(), c.Partition(), api, profile}, &m.serving); err != nil {
		process.Kill()
		return nil, fmt.Errorf("master: %w", err)
	}
	for rest := m.Roots; ; {
		block, more := pem.Decode(rest)
		if block == nil {
			return m, nil
		}
		root, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			process.Kill()
			return nil, err
		}
		m.roots, rest = append(m.roots, root), more
	}
}

// stop stops the process and returns its statistics.
func (m *master) stop() (stats masterStats, err error) {
	if err := errors.Join(m.process.In.Close(), json.NewDecoder(m.process.Out).Decode(&stats)); err != nil {
		m.process.Kill()
		return stats, fmt.Errorf("master: %w", err)
	}
	return stats, m.process.Wait()
}
