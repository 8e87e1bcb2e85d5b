package pki

import (
	"crypto/x509"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
)

// Certificate describes a certificate on a node's disk.
type Certificate struct {
	// Name follows kubeadm: "apiserver", "etcd-peer" or "admin.conf", and for CAs "ca", "etcd-ca" or "front-proxy-ca".
	Name string `json:"name"`
	Path string `json:"path"`
	// Authority is the name of the issuing CA. It is empty for a CA.
	Authority string    `json:"authority,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`
	Renew     time.Time `json:"renew,omitzero"` // when the agent renews it; CAs are rotated manually
	State     State     `json:"state"`
	Problem   string    `json:"problem,omitempty"` // why it is not good
}

// Expiry lists a node's certificates and CAs with their expiry times.
type Expiry struct {
	Certificates []Certificate `json:"certificates"`
	Authorities  []Certificate `json:"authorities"`
}

// State returns the worst state of any certificate or CA.
func (e *Expiry) State() State {
	worst := Good
	for _, one := range slices.Concat(e.Certificates, e.Authorities) {
		if one.State == Bad || worst == Good {
			worst = one.State
		}
	}
	return worst
}

// Text prints tables like `kubeadm certs check-expiration`, with the state replacing the "externally managed" column.
func (e *Expiry) Text(w io.Writer, now time.Time) error {
	table := tabwriter.NewWriter(w, 10, 4, 3, ' ', 0)
	row := func(columns ...string) { _, _ = fmt.Fprintln(table, strings.Join(columns, "\t")) } // Flush returns the error
	row("CERTIFICATE", "EXPIRES", "RESIDUAL TIME", "CERTIFICATE AUTHORITY", "STATE")
	for _, one := range e.Certificates {
		expires, residual := one.when(now)
		row(one.Name, expires, residual, one.Authority, one.state())
	}
	row()
	row("CERTIFICATE AUTHORITY", "EXPIRES", "RESIDUAL TIME", "STATE")
	for _, one := range e.Authorities {
		expires, residual := one.when(now)
		row(one.Name, expires, residual, one.state())
	}
	return table.Flush()
}

func (c *Certificate) when(now time.Time) (expires, residual string) {
	if c.Expires.IsZero() {
		return "", ""
	}
	return c.Expires.UTC().Format("Jan 02, 2006 15:04 MST"), duration.ShortHumanDuration(c.Expires.Sub(now))
}

func (c *Certificate) state() string {
	if c.Problem == "" {
		return string(c.State)
	}
	return string(c.State) + ": " + c.Problem
}

// certificateOf converts a verdict to a Certificate.
func certificateOf(file string, v Verdict) Certificate {
	one := Certificate{Name: nameOf(file), Path: file, State: v.State, Problem: v.Why, Renew: v.Renew.UTC()}
	if v.Certificate != nil {
		one.Expires = v.Certificate.NotAfter.UTC()
	}
	return one
}

// rotationLeadTime is how long before expiry a CA becomes due for rotation, capped at a third of its lifetime. A rotation takes as long
// as the lifetime of the longest-lived certificate that the CA signed.
const rotationLeadTime = 90 * 24 * time.Hour

// authorityOf describes the certificate that an authority signs with.
func authorityOf(file string, ca *x509.Certificate, now time.Time) Certificate {
	one := Certificate{Name: nameOf(file), Path: file, State: Good, Expires: ca.NotAfter.UTC()}
	switch lead := min(rotationLeadTime, ca.NotAfter.Sub(ca.NotBefore)/3); {
	case !now.Before(ca.NotAfter):
		one.State, one.Problem = Bad, "it expired"
	case !now.Before(ca.NotAfter.Add(-lead)):
		one.State, one.Problem = Due, "it should be replaced: rekindle pki rotate"
	}
	return one
}

// The directories that hold certificates.
const (
	kubernetesDir = "/etc/kubernetes"
	pkiDir        = "/etc/kubernetes/pki"
	kubeletDir    = "/var/lib/kubelet/pki"
	joinDir       = "/var/lib/rekindle/pki"
)

// nameOf returns kubeadm's name for the certificate in a file (cmd/kubeadm/app/phases/certs). A kubeconfig is named by its file name,
// and other certificates by their path below the PKI directory.
func nameOf(file string) string {
	for _, dir := range []string{pkiDir, kubeletDir, joinDir} {
		if rest, ok := strings.CutPrefix(file, dir+"/"); ok {
			return strings.ReplaceAll(strings.TrimSuffix(rest, path.Ext(rest)), "/", "-")
		}
	}
	return path.Base(file)
}
