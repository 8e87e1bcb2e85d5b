package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/spf13/cobra"

	"rekindle/agent/aws"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/store"
	"rekindle/operator/etcd/access"
	"rekindle/operator/history/objects"
	"rekindle/operator/history/past"
)

// momentFlag is the value of a flag that takes a time or a revision.
type momentFlag struct {
	past.Moment
	text string
}

func (m *momentFlag) String() string { return m.text }
func (m *momentFlag) Type() string   { return "TIME|REVISION" }
func (m *momentFlag) given() bool    { return m.text != "" }

func (m *momentFlag) Set(text string) (err error) {
	m.text = text
	m.Moment, err = past.ParseMoment(text, time.Now())
	return err
}

// historyFlags are shared by the commands that read objects from the history.
type historyFlags struct {
	etcdFlags
	namespace, scratch, encryptionConfig string
}

// historyContext is what those commands work with.
type historyContext struct {
	*past.Past
	store    store.Store
	selector objects.Ref
	out, err io.Writer
}

// object returns the selector as the name of one object, which is in the namespace default unless -n is given.
func (h *historyContext) object() objects.Ref {
	object := h.selector
	if object.Name != "" {
		object.Namespace = cmp.Or(object.Namespace, "default")
	}
	return object
}

// selectorArgs accepts a type or an object, and objectArgs only an object.
func selectorArgs(_ *cobra.Command, args []string) error {
	_, err := objects.ParseArgs(args, "")
	return err
}

func objectArgs(c *cobra.Command, args []string) error {
	if err := cobra.MinimumNArgs(1)(c, args); err != nil {
		return err
	}

	ref, err := objects.ParseArgs(args, "")
	if err == nil && ref.Name == "" {
		return fmt.Errorf("name one object as TYPE/NAME, such as ns/shop or deploy/web -n shop")
	}
	return err
}

// withHistory gives a command the shared flags, and has it open the history before run.
func withHistory(shared *globalFlags, command *cobra.Command, run func(context.Context, *historyContext) error) *cobra.Command {
	f := &historyFlags{etcdFlags: etcdFlags{shared: shared}}
	set := command.Flags()
	storeFlags(set, &f.at)
	set.StringVar(&f.name, "etcd", "main", "which etcd cluster: main or events")
	set.StringVarP(&f.namespace, "namespace", "n", "", "the objects' namespace")
	set.StringVar(&f.scratch, "scratch", "", scratchUsage)
	set.StringVar(&f.encryptionConfig, "encryption-config", "", "the file of kubernetes.encryptionConfig (default: the one in the store)")

	command.RunE = func(c *cobra.Command, args []string) error {
		d, err := f.open(c)
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGHUP) // so that a lost terminal leaves no database behind
		defer stop()

		return d.withPast(ctx, f.scratch, func(p *past.Past) error {
			h := &historyContext{Past: p, store: d.Store, out: d.Out, err: d.Err}
			p.Keys = f.keys(ctx, d)
			h.selector, _ = objects.ParseArgs(args, f.namespace) // the command's Args has checked them
			if h.selector.Type, err = p.Type(ctx, h.selector.Type); err != nil {
				return err
			}
			return run(ctx, h)
		})
	}
	return command
}

// keys decrypts with this master's role, or with the credentials that the SDK finds.
func (f *historyFlags) keys(ctx context.Context, d *etcdContext) *objects.Keys {
	keys := &objects.Keys{KMS: d.Decrypt, Former: sync.OnceValues(func() (*encryption.File, error) { return f.formerKeys(ctx, d) })}
	if keys.KMS != nil {
		return keys
	}

	keys.KMS = func(ctx context.Context, key string, dataKey []byte) ([]byte, error) {
		options := f.at.AWS(f.shared.options(d.Err))
		if parsed, err := arn.Parse(key); err == nil && (options.Region == "" || !aws.KeyWorksIn(key, options.Region)) {
			options.Region = parsed.Region
		}
		clients, err := access.Connect(ctx, options)
		if err != nil {
			return nil, err
		}
		return kms.NewPlugin(clients.KMS(), "").DataKey(ctx, key, dataKey)
	}
	return keys
}

func (f *historyFlags) formerKeys(ctx context.Context, d *etcdContext) (_ *encryption.File, err error) {
	var data []byte
	if f.encryptionConfig != "" {
		data, err = readInput(keyboard, f.encryptionConfig)
	} else {
		data, err = past.StoredEncryptionConfig(ctx, d.Store)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: give --encryption-config the API server's file", err)
	}
	return encryption.Parse(data)
}
