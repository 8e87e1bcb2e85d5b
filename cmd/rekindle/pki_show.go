package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/pki"
)

func pkiShowCommand(flags *pkiFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "show STORE",
		Short: "show the CAs in a store, without their private keys",
		Long: `Shows the subject, fingerprint, expiry, rotation and seal of each CA. Exits with 3 if a CA is missing or
no longer usable.`,
		Example: `  rekindle pki show s3://my-bucket/prod
  rekindle pki show s3://my-bucket/prod --format json | jq '.[].fingerprint'`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			caStore, err := flags.openCAStore(c, args[0])
			if err != nil {
				return err
			}
			var all []caInfo
			usable := true
			for _, name := range pki.Names {
				one, err := readCAInfo(c.Context(), caStore, name)
				if err != nil {
					return err
				}
				all = append(all, one)
				usable = usable && one.State == "usable"
			}
			return format.print(c.OutOrStdout(), all, func() { printCAs(c.OutOrStdout(), all) }, exitCodeUnless(usable, exitNotYet))
		},
	}
	format.add(command)
	return command
}

// caInfo is the public information about a CA.
type caInfo struct {
	Name        string        `json:"name"`
	State       string        `json:"state"` // absent, usable, unusable
	Why         string        `json:"why,omitempty"`
	Cluster     string        `json:"cluster,omitempty"`
	Subject     string        `json:"subject,omitempty"`
	Expires     *time.Time    `json:"expires,omitempty"`
	Fingerprint string        `json:"fingerprint,omitempty"`
	Trusted     int           `json:"trusted,omitempty"` // generations
	Rotation    *pki.Rotation `json:"rotation,omitempty"`
	Sealed      string        `json:"sealed,omitempty"` // the KMS key
}

func readCAInfo(ctx context.Context, caStore *pki.CAStore, name string) (caInfo, error) {
	record, err := caStore.Record(ctx, name)
	if errors.Is(err, pki.ErrAbsent) {
		return caInfo{Name: name, State: "absent"}, nil
	}
	if err != nil {
		return caInfo{}, err
	}
	a, err := record.Authority()
	if err != nil {
		return caInfo{}, err
	}
	out := caInfo{Name: name, State: "usable", Cluster: record.Cluster, Fingerprint: a.Fingerprint(),
		Trusted: len(record.Generations), Rotation: record.Rotation}
	if len(a.Certificates) > 0 {
		expires := a.Certificates[0].NotAfter.UTC()
		out.Subject, out.Expires = a.Certificates[0].Subject.String(), &expires
	}
	if record.Sealed != nil {
		out.Sealed = record.Sealed.KMSKey
	}
	if err := a.Check(time.Now()); err != nil {
		out.State, out.Why = "unusable", err.Error()
	}
	return out, nil
}

func printCAs(w io.Writer, all []caInfo) {
	rows := [][]string{{"AUTHORITY", "STATE", "SUBJECT", "UNTIL", "ROTATION", "SEALED", "SHA256"}}
	for _, one := range all {
		until, rotation, sealed := "", "none", cmp.Or(one.Sealed, "no")
		if one.Expires != nil {
			until = one.Expires.Format(time.DateOnly)
		}
		if one.Rotation != nil {
			rotation = one.Rotation.Step + " " + one.Rotation.Since.UTC().Format(time.RFC3339)
		}
		if one.State == "absent" {
			rotation, sealed = "", ""
		}
		rows = append(rows, []string{one.Name, one.State, one.Subject, until, rotation, sealed, one.Fingerprint})
	}
	printTable(w, rows)
	for _, one := range all {
		if one.Why != "" {
			fmt.Fprintln(w, one.Why)
		}
	}
}
