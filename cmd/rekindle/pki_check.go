package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/host"
	"rekindle/agent/pki"
)

func pkiCheckCommand(shared *globalFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "check",
		Short: "show when this node's certificates expire",
		Long: `Inspects all certificates below /etc/kubernetes and /var/lib/kubelet/pki, and prints a report like
kubeadm certs check-expiration. It works offline and never prints a key. Exits with 1 if a certificate is expired or
invalid, and with 3 if one is overdue for renewal.`,
		Example: `  rekindle pki check
  rekindle pki check --format json | jq '.certificates[] | select(.state != "good")'`,
		RunE: func(c *cobra.Command, _ []string) error {
			now := time.Now()
			found, err := pki.Scan(host.New(shared.root), now)
			if err != nil {
				return err
			}
			if len(found.Certificates)+len(found.Authorities) == 0 {
				return exit{exitNotYet, fmt.Errorf("%s: no certificates yet; see what the node waits for: rekindle status", shared.path("/etc/kubernetes"))}
			}
			exitCode := map[pki.State]int{pki.Bad: exitFailed, pki.Due: exitNotYet}[found.State()]
			text := func() { _ = found.Text(c.OutOrStdout(), now) }
			return format.print(c.OutOrStdout(), found, text, exitCode)
		},
	}
	format.add(command)
	return command
}
