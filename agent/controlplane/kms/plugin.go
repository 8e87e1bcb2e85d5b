// Package kms lets the API server encrypt Secrets in etcd with keys of AWS KMS (kubernetes.encryptionKeys).
//
// The Plugin runs in its own unit, rekindle-kms.service, so the API server can read Secrets while the agent is down. The Rewriter runs on the
// leading master and re-encrypts or decrypts existing Secrets after the key changes.
package kms

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	api "k8s.io/kms/apis/v2"
	"k8s.io/kms/pkg/service"
)

// Unit runs the plugin.
const Unit = "rekindle-kms.service"

// Socket is where the API server finds the plugin.
const Socket = "/run/rekindle-kms/kms.sock"

// healthy is the status that the API server expects.
const healthy = "ok"

// statusTimeout limits the calls to KMS in Status. It must stay below the API server's timeout in /etc/kubernetes/encryption/config.yaml.
const statusTimeout = 4 * time.Second

// encryptionContext binds ciphertexts to this use of the key. Key policies can require it.
var encryptionContext = map[string]string{"rekindle": "secrets"}

// Plugin is a KMS v2 plugin: it encrypts the API server's data keys.
type Plugin struct {
	key string
	// An interface in place of these two would link every operation of KMS, 0.7 MB.
	encrypt func(context.Context, *kms.EncryptInput, ...func(*kms.Options)) (*kms.EncryptOutput, error)
	decrypt func(context.Context, *kms.DecryptInput, ...func(*kms.Options)) (*kms.DecryptOutput, error)
}

// NewPlugin returns a plugin that encrypts with the key of this ARN. It also decrypts with older keys, because a ciphertext names its key.
func NewPlugin(client *kms.Client, key string) *Plugin {
	return &Plugin{key: key, encrypt: client.Encrypt, decrypt: client.Decrypt}
}

// Status implements service.Service. It reports a failing or silent KMS in Healthz, never as an error: after three minutes of errors the API
// server refuses to write Secrets, although it has its data key in memory (apiserver, kmsv2PluginWriteDEKSourceMaxTTL).
func (p *Plugin) Status(ctx context.Context) (*service.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	status := &service.StatusResponse{Version: "v2", Healthz: healthy, KeyID: p.key}
	if err := p.Probe(ctx); err != nil {
		status.Healthz = err.Error()
	}
	return status, nil
}

// Probe tests the key in both directions. Without permission to decrypt, a restarted API server could not read what it wrote.
func (p *Plugin) Probe(ctx context.Context) error {
	encrypted, err := p.Encrypt(ctx, "", []byte("probe"))
	if err == nil {
		_, err = p.Decrypt(ctx, "", &service.DecryptRequest{Ciphertext: encrypted.Ciphertext, KeyID: p.key})
	}
	return err
}

// Encrypt implements service.Service.
func (p *Plugin) Encrypt(ctx context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	out, err := p.encrypt(ctx, &kms.EncryptInput{KeyId: &p.key, Plaintext: data, EncryptionContext: encryptionContext})
	if err != nil {
		return nil, fmt.Errorf("kms:Encrypt with %s: %w", p.key, err)
	}
	return &service.EncryptResponse{Ciphertext: out.CiphertextBlob, KeyID: p.key}, nil
}

// Decrypt implements service.Service.
func (p *Plugin) Decrypt(ctx context.Context, _ string, request *service.DecryptRequest) ([]byte, error) {
	in := &kms.DecryptInput{CiphertextBlob: request.Ciphertext, EncryptionContext: encryptionContext}
	if strings.Contains(request.KeyID, ":key/mrk-") { // the ciphertext may name the key of another region
		in.KeyId = &request.KeyID
	}

	out, err := p.decrypt(ctx, in)
	if err != nil {
		return nil, fmt.Errorf("kms:Decrypt with %s: %w", request.KeyID, err)
	}
	return out.Plaintext, nil
}

// Serve serves on a Unix socket until ctx ends. It calls ready once it listens.
func (p *Plugin) Serve(ctx context.Context, socket string, ready func() error) error {
	if err := os.Remove(socket); err != nil && !errors.Is(err, os.ErrNotExist) { // left by a plugin that was killed
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	s := grpc.NewServer()
	api.RegisterKeyManagementServiceServer(s, service.NewGRPCService(socket, 0, p))
	defer context.AfterFunc(ctx, s.GracefulStop)()
	if err := ready(); err != nil {
		return errors.Join(err, listener.Close())
	}
	return s.Serve(listener)
}

// Healthy returns an error unless the plugin at a socket runs and its key works.
func Healthy(ctx context.Context, socket string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	connection, err := grpc.NewClient("unix:"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	status, err := api.NewKeyManagementServiceClient(connection).Status(ctx, &api.StatusRequest{})
	if err == nil && status.Healthz != healthy {
		err = errors.New(status.Healthz)
	}
	return errors.Join(err, connection.Close())
}
