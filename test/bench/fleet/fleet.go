package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/aws"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/facts"
	"rekindle/agent/join"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
	"rekindle/agent/status"
	"rekindle/internal/latest"
	"rekindle/test/bench"
	"rekindle/test/fake/cloud"
)

const (
	cluster = "demo"
	place   = "cn-north-1"
	url     = "http://aws.test"
	life    = 30 * 24 * time.Hour

	// AWS response times within a region.
	stsLatency = 15 * time.Millisecond
	ec2Latency = 40 * time.Millisecond

	// machines is the spread of agent start times among instances that are launched together.
	machines = 10 * time.Second
	// How long a kubelet takes to register its Node after it gets its certificate, and then to become ready.
	registers, becomesReady = 3 * time.Second, 10 * time.Second

	// asksAgain is the time within which masters recheck every Node with EC2. The request pattern repeats after that.
	asksAgain = 11 * time.Minute
)

// fleet is a simulated cluster that runs only the parts of the agent that call AWS.
type fleet struct {
	*testing.T
	dir     string
	cloud   *cloud.Cloud
	server  *kubetest.Server
	others  *latest.Value[[]peer.Status] // the peers that gossip reports to every node
	masters []*master
	roots   []*x509.Certificate

	mu    sync.Mutex
	known []peer.Status
}

// master signs certificates, and may lead.
type master struct {
	*cloud.Instance
	clients *aws.Clients
	joins   port
}

// launch boots a fleet. It returns once all instances are in service and the masters have rechecked every Node.
func launch(t *testing.T, size int) (_ *cloud.Cloud, err error) {
	for _, variable := range os.Environ() { // drop the host's own AWS settings
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	if err = errors.Join(err, os.Setenv("AWS_CONFIG_FILE", os.DevNull), os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)); err != nil {
		return nil, err
	}
	f := &fleet{T: t, dir: t.TempDir(), others: latest.New[[]peer.Status](), cloud: cloud.New(cloud.Options{Region: place, Clock: time.Now,
		Subnets: []cloud.Subnet{{CIDR: netip.MustParsePrefix("10.0.0.0/16")}}, VPCCIDR: netip.MustParsePrefix("10.0.0.0/16")})}
	f.cloud.Faults().Add(cloud.Fault{Service: "sts", Do: cloud.Latency(stsLatency)})
	f.cloud.Faults().Add(cloud.Fault{Service: "ec2", Do: cloud.Latency(ec2Latency)})
	f.cloud.Faults().Add(cloud.Fault{Service: "autoscaling", Do: cloud.Latency(ec2Latency)})
	ctx, stop := context.WithCancel(t.Context())
	var serving errgroup.Group
	defer func() {
		stop()
		err = errors.Join(err, serving.Wait())
	}()
	authority, err := pki.New(pki.Kubernetes, "ECDSA-P256", 10*life, time.Now())
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(authority.CertificatePEM())
	if f.roots, err = x509.ParseCertificates(block.Bytes); err != nil {
		return nil, err
	}
	if err := errors.Join(f.cloud.CreateGroup(group(masters, 3)), f.cloud.CreateGroup(group(hooked, size-3))); err != nil {
		return nil, err
	}
	for _, m := range f.cloud.Group(masters).Members {
		if err := f.lead(ctx, &serving, f.cloud.Instance(m.InstanceID), authority); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	var booting errgroup.Group
	for _, m := range f.cloud.Group(hooked).Members {
		booting.Go(func() error { return f.minion(ctx, f.cloud.Instance(m.InstanceID)) })
	}
	if err := booting.Wait(); err != nil {
		return nil, err
	}
	bench.Print("fleet_in_service_s", time.Since(began).Seconds(), "s")
	time.Sleep(asksAgain)
	return f.cloud, nil
}

// clientsOf returns AWS clients that use the credentials from the instance's metadata service.
func (f *fleet) clientsOf(ctx context.Context, i *cloud.Instance) (*aws.Clients, error) {
	return aws.New(ctx, aws.Options{Region: place, Partition: f.cloud.Partition(), Transport: direct{f.cloud.Handler()},
		IMDS:      aws.NewIMDS(aws.IMDSOptions{Endpoint: "http://imds.test", Transport: direct{f.cloud.IMDS(i.ID)}}),
		Endpoints: map[string]string{"ec2": url, "autoscaling": url, "sts": url}})
}

// lead starts a master's join server. On the first master it also starts the Node controller.
func (f *fleet) lead(ctx context.Context, serving *errgroup.Group, i *cloud.Instance, authority *pki.Authority) error {
	clients, err := f.clientsOf(ctx, i)
	if err != nil {
		return err
	}
	sts, err := clients.STSEndpoint(ctx)
	if err != nil {
		return err
	}
	server, err := join.NewServer(join.ServerOptions{Cluster: cluster, Account: f.cloud.AccountID(), Partition: f.cloud.Partition(), Region: place,
		STS: sts, HTTP: &http.Client{Transport: direct{f.cloud.Handler()}}, Instances: join.DescribeInstances(clients.DescribeInstancesLimited, place),
		Tags: facts.ParseTags, Authority: func(context.Context) (*pki.Authority, error) { return authority, nil }, Life: life,
		IAMRoles: []string{i.Role, f.cloud.Group(hooked).Template.Role}, Roles: []string{minions}})
	if err != nil {
		return err
	}
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		return err
	}
	leaf, err := pki.Issue(authority, pki.Spec{Names: []string{join.ServerName(cluster)}, Usages: []string{pki.Server}, Life: life}, key.Public(), time.Now())
	if err != nil {
		return err
	}
	m := &master{Instance: i, clients: clients, joins: port(make(chan net.Conn))}
	serving.Go(func() error {
		return server.Serve(ctx, []net.Listener{m.joins}, func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
		})
	})
	if f.masters = append(f.masters, m); len(f.masters) > 1 {
		return nil
	}
	api, client := kubetest.New(f.T)
	f.server = api
	controller := &nodecontroller.Controller{Client: client, Logger: slog.New(slog.DiscardHandler), Silent: func() map[string]bool { return nil },
		EC2: &nodecontroller.EC2{Self: i.ID, Region: place, Describe: clients.DescribeInstancesLimited}}
	serving.Go(func() error { controller.Run(ctx); return nil })
	return nil
}

// hear announces a peer to every node, without copying the existing list.
func (f *fleet) hear(of peer.Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known = append(f.known, of)
	f.others.Set(f.known, nil)
}

// minion simulates the externally visible part of a boot. It gets its certificates signed, registers its Node, and notifies its Auto
// Scaling group once the Node is ready.
func (f *fleet) minion(ctx context.Context, i *cloud.Instance) (err error) {
	time.Sleep(rand.N(machines))
	clients, err := f.clientsOf(ctx, i)
	if err != nil {
		return err
	}
	b := node.New(f.dir, "bench", nil, slog.New(slog.DiscardHandler), false)
	b.Others = f.others
	b.Recorder = status.NewRecorder(filepath.Join(f.dir, i.ID), "bench", b.Logger)
	defer func() { err = errors.Join(err, b.Recorder.Close(), os.Remove(filepath.Join(f.dir, i.ID))) }()
	cloud := node.Cloud{Clients: clients, Tags: map[string]string{"aws:autoscaling:groupName": i.Group}}
	cloud.Instance.ID = i.ID
	b.Background.Go(func() { (&lifecycle.Launch{Base: b}).Run(ctx, cloud, hook, false) })
	at := map[string]*master{}
	var addresses []string
	for _, m := range f.masters {
		address := netip.AddrPortFrom(m.PrivateIP, 3990).String()
		at[address], addresses = m, append(addresses, address)
	}
	client := join.Client{Cluster: cluster, Instance: i.ID, Node: i.ID, Prove: clients.ProveIdentity, Logger: b.Logger,
		Masters: func(context.Context) ([]string, error) { return addresses, nil },
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			return at[address].joins.dial(ctx, i.PrivateIP)
		}}
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		return err
	}
	csr, err := pki.NewCSR(pki.Spec{CommonName: "system:node:" + i.ID, Organizations: []string{"system:nodes"}, Usages: []string{pki.Client}, Life: life}, key)
	if err != nil {
		return err
	}
	if _, err = client.Join(ctx, f.roots, []pki.Request{{Name: "kubelet-client", CSR: csr}}); err != nil {
		return err
	}
	f.hear(peer.Status{State: peer.Alive, Peer: peer.Peer{Instance: i.ID, PodsSince: time.Now()}})
	own := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: i.ID}, Spec: corev1.NodeSpec{ProviderID: "aws:///" + i.Zone + "/" + i.ID}}
	for _, step := range []struct {
		after time.Duration
		ready corev1.ConditionStatus
	}{{registers, corev1.ConditionFalse}, {becomesReady, corev1.ConditionTrue}} {
		time.Sleep(step.after/2 + rand.N(step.after))
		own.CreationTimestamp = metav1.Time{Time: time.Now()}
		own.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: step.ready}}
		if err := f.server.Set("api/v1/nodes/"+i.ID, own); err != nil {
			return err
		}
	}
	b.Recorder.Ready()
	b.Background.Wait()
	return nil
}
