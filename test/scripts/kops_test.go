package scripts

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"sigs.k8s.io/yaml"

	"rekindle/agent/host"
	authority "rekindle/agent/pki"
	"rekindle/test/fake/cloud"
)

// kopsCluster imitates what a move meets of kOps 1.36: keysets (pkg/apis/kops/v1alpha2/keyset.go), an etcd with one authority for peers and
// another for clients, its names and ports (pkg/model/components/etcdmanager), and etcd-manager's backups (pkg/backup/vfs.go).
type kopsCluster struct {
	dir         string // the cluster's directory in the state store
	authorities map[string]*authority.Authority
	members     map[string]*exec.Cmd
	client      *clientv3.Client
	backups     int
}

const kopsDomain = ".internal.prod.k8s.local"

var kopsMembers = []string{"etcd-a", "etcd-b", "etcd-c"}

func kops(s script, args []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	verb, rest := args[0], strings.Join(args[1:], " ")
	if verb == "state" {
		s.kops = &kopsCluster{dir: s.MkAbs("kops"), authorities: map[string]*authority.Authority{}, members: map[string]*exec.Cmd{}}
		return s.kops.writeKeysets()
	}
	switch k := s.kops; verb {
	case "start":
		return k.start(ctx, s, rest == "trusting")
	case "put":
		key, value, _ := strings.Cut(rest, " ")
		_, err := k.client.Put(ctx, key, value)
		return err
	case "backup":
		return k.backUp(ctx)
	case "stop":
		k.stop(rest)
		return nil
	}
	return errors.New("usage: kops state | start [trusting] | put KEY [VALUE] | backup | stop [MEMBER]")
}

func writeFile(path string, data []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o600))
}

func (k *kopsCluster) writeKeysets() error {
	for _, name := range []string{"kubernetes-ca", "service-account", "apiserver-aggregator-ca", "etcd-clients-ca", "etcd-peers-ca-main"} {
		a, err := authority.New(authority.Kubernetes, "RSA-2048", 24*time.Hour, time.Now()) // kOps gives the tokens' key a certificate too
		if err != nil {
			return err
		}
		key, errKey := a.KeyPEM()
		const id = "7312345678901234567890123456"
		keyset, err := yaml.Marshal(map[string]any{
			"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Keyset", "metadata": map[string]any{"name": name},
			"spec": map[string]any{"type": "Keypair", "primaryId": id,
				"keys": []any{map[string]any{"id": id, "publicMaterial": a.CertificatePEM(), "privateMaterial": key}}},
		})
		if err = errors.Join(err, errKey, writeFile(filepath.Join(k.dir, "pki/private", name, "keyset.yaml"), keyset)); err != nil {
			return err
		}
		k.authorities[name] = a
	}
	return nil
}

// issue writes a certificate and its key to PATH.crt and PATH.key.
func (k *kopsCluster) issue(signer, path string, names ...string) error {
	key, err := authority.NewKey(authority.Algorithms[0])
	if err != nil {
		return err
	}
	spec := authority.Spec{CommonName: filepath.Base(path), Names: names, Usages: []string{authority.Client, authority.Server}, Life: time.Hour}
	certificate, err := authority.Issue(k.authorities[signer], spec, key.Public(), time.Now())
	if err != nil {
		return err
	}

	pair := &authority.Authority{Certificates: []*x509.Certificate{certificate}, Key: key}
	private, err := pair.KeyPEM()
	return errors.Join(err, writeFile(path+".crt", pair.CertificatePEM()), writeFile(path+".key", private))
}

// locate gives each member an instance, and lists them in a hosts file that only they read.
func (k *kopsCluster) locate(s script, root string) (map[string]netip.Addr, error) {
	addresses, hosts := map[string]netip.Addr{}, ""
	for _, name := range kopsMembers {
		if s.machines[name] == nil {
			m, err := s.site.Launch(name, cloud.InstanceSpec{}, nil)
			if err != nil {
				return nil, err
			}
			s.machines[name] = m
		}
		addresses[name] = s.machines[name].Instance.PrivateIP
		hosts += fmt.Sprintln(addresses[name], name+kopsDomain)
		s.Setenv(strings.ToUpper(name[len("etcd-"):]), fmt.Sprintf("--member=%s=%s", name, addresses[name]))
	}
	s.Setenv("OLD", "https://etcd-a"+kopsDomain+":4001")
	return addresses, writeFile(filepath.Join(root, "etc/hosts"), []byte(hosts))
}

func (k *kopsCluster) start(ctx context.Context, s script, trusting bool) error {
	root := s.MkAbs("kops-masters")
	addresses, err := k.locate(s, root)
	if err != nil {
		return err
	}
	peers, clients := k.authorities["etcd-peers-ca-main"].CertificatePEM(), k.authorities["etcd-clients-ca"].CertificatePEM()
	if trusting {
		clients = append(clients, peers...)
	}
	errs := []error{writeFile(root+"/peers-ca.crt", peers), writeFile(root+"/clients-ca.crt", clients), k.issue("etcd-clients-ca", root+"/apiserver", "apiserver")}

	var all []string
	for _, name := range kopsMembers {
		all = append(all, name+"=https://"+name+kopsDomain+":2380")
	}
	s.Defer(func() { k.stop("") })
	for _, name := range kopsMembers {
		at, own := addresses[name].String(), filepath.Join(root, name)
		member := exec.Command(whole.programs.Etcd, "--name", name, "--data-dir", own, "--initial-cluster", strings.Join(all, ","), "--unsafe-no-fsync",
			"--listen-peer-urls", "https://"+at+":2380", "--initial-advertise-peer-urls", "https://"+name+kopsDomain+":2380",
			"--listen-client-urls", "https://"+at+":4001", "--advertise-client-urls", "https://"+name+kopsDomain+":4001",
			"--peer-client-cert-auth", "--peer-trusted-ca-file", root+"/peers-ca.crt", "--peer-cert-file", own+"-peer.crt", "--peer-key-file", own+"-peer.key",
			"--client-cert-auth", "--trusted-ca-file", root+"/clients-ca.crt", "--cert-file", own+".crt", "--key-file", own+".key",
			"--snapshot-count", "10", "--snapshot-catchup-entries", "5", // so that a new member needs a snapshot, which the leader must send
			"--log-outputs", own+".log")
		member.Env = []string{host.RootEnv + "=" + root}
		// Connections on loopback come from 127.0.0.1, and etcd compares that with a peer's certificate.
		errs = append(errs, k.issue("etcd-peers-ca-main", own+"-peer", name+kopsDomain, "127.0.0.1"), k.issue("etcd-clients-ca", own, name+kopsDomain), member.Start())
		k.members[name] = member
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := k.connect(ctx, root, addresses["etcd-c"]); err != nil {
		return err
	}
	return k.awaitVersion(ctx)
}

// awaitVersion waits until the database names its version. A new cluster may serve for seconds before its members agree on one.
func (k *kopsCluster) awaitVersion(ctx context.Context) error {
	for ; ; time.Sleep(100 * time.Millisecond) {
		now, err := k.client.Status(ctx, k.client.Endpoints()[0])
		if err != nil {
			return fmt.Errorf("waiting for etcd's storage version: %w", err)
		}
		if minor, named := strings.CutSuffix(now.StorageVersion, ".0"); named && strings.HasPrefix(now.Version, minor+".") {
			return nil
		}
	}
}

// connect reaches the member that is retired last, and writes enough to compact the log.
func (k *kopsCluster) connect(ctx context.Context, root string, address netip.Addr) error {
	pair, err := tls.LoadX509KeyPair(root+"/apiserver.crt", root+"/apiserver.key")
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AddCert(k.authorities["etcd-clients-ca"].Certificates[0])
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address.String()+":4001")
	}
	k.client, err = clientv3.New(clientv3.Config{Endpoints: []string{"https://etcd-c" + kopsDomain + ":4001"}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
		TLS:         &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}})
	if err != nil {
		return err
	}

	for range 30 {
		if err := retry(patience, func() error { _, err := k.client.Put(ctx, "/registry/namespaces/kube-system", "v"); return err }); err != nil {
			return err
		}
	}
	return nil
}

func (k *kopsCluster) backUp(ctx context.Context) error {
	stream, err := k.client.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()

	var packed strings.Builder
	packer := gzip.NewWriter(&packed)
	_, err = io.Copy(packer, stream)
	k.backups++
	dir := filepath.Join(k.dir, fmt.Sprintf("backups/etcd/main/2026-01-02T03:%02d:05Z-%06[1]d", k.backups))
	return errors.Join(err, packer.Close(), writeFile(dir+"/etcd.backup.gz", []byte(packed.String())),
		writeFile(dir+"/_etcd_backup.meta", []byte(`{"etcdVersion": "3.6.16", "timestamp": "1767323045", "clusterSpec": {"memberCount": 3, "etcdVersion": "3.6.16"}}`)))
}

// stop kills one member, or with "" all of them.
func (k *kopsCluster) stop(only string) {
	if only == "" && k.client != nil {
		_ = k.client.Close()
	}
	for name, member := range k.members {
		if (only == "" || only == name) && member.Process != nil {
			_ = member.Process.Kill() // a removed member has ended by itself
			_ = member.Wait()
			delete(k.members, name)
		}
	}
}
