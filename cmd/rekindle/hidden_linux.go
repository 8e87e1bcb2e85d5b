package main

import (
	"cmp"
	"errors"
	"os"
	"path"

	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/spf13/cobra"

	"rekindle/agent/aws"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/host"
	"rekindle/agent/images"
	"rekindle/agent/volumes/disk"
)

// unitCommands returns the commands that the node's systemd units run.
func unitCommands() []*cobra.Command {
	return []*cobra.Command{importImagesCommand(), prepareDiskCommand(), serveKMSCommand(), probeConnectCommand(), guardBootCommand(),
		revertStartCommand(), rehearseBootCommand()}
}

// importImagesCommand is what rekindle-images.service and rekindle-images-first.service run.
func importImagesCommand() *cobra.Command {
	var first string
	command := &cobra.Command{
		Use:   "import-images",
		Short: "import the published container images into containerd; used by the node's systemd units",
		RunE: func(c *cobra.Command, _ []string) error {
			root := c.Flag("root").Value.String()
			if lab := os.Getenv(host.RootEnv); lab != "" { // units of a simulated node find its root there
				root = lab
			}
			h := host.New(root)
			archives, err := images.Archives(h)
			if err != nil {
				return err
			}
			k := images.Importer{Host: h, Run: images.OnNode(h), Logger: new(globalFlags).logger(os.Stderr)}
			if first == "" {
				_, err = k.Sync(c.Context(), archives)
				return err
			}
			names, err := images.StaticPods(h)
			if err != nil {
				return err
			}
			_, err = k.ImportRequired(c.Context(), archives, append(names, first))
			return err
		},
	}
	command.Flags().StringVar(&first, "first", "", "import only this image and those of the static pods")
	return command
}

// prepareDiskCommand is what the units of volumes run before a disk is mounted.
func prepareDiskCommand() *cobra.Command {
	var d disk.Disk
	command := &cobra.Command{
		Use:   "prepare-disk --id VOLUME PATH",
		Short: "prepare a disk for mounting, or grow its file system; used by the node's systemd units",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if os.Getenv(host.RootEnv) != "" {
				return errors.New("a simulated node has no disks")
			}
			d.Path = args[0]
			return d.Prepare(c.Context())
		},
	}
	command.Flags().StringVar(&d.ID, "id", "", "the EBS volume's id, or "+disk.InstanceStore)
	command.Flags().StringVar(&d.Device, "device", "", "its device name in EC2")
	command.Flags().StringVar(&d.FileSystem, "file-system", "ext4", "file system for a blank disk: ext4 or xfs")
	command.Flags().StringArrayVar(&d.Dirs, "dir", nil, "a directory that moves to the disk")
	return command
}

// serveKMSCommand is what rekindle-kms.service runs.
func serveKMSCommand() *cobra.Command {
	var keyARN, region, suffix string
	var useFIPS bool
	var endpoints map[string]string
	command := &cobra.Command{
		Use:   "serve-kms --key ARN",
		Short: "run the API server's KMS v2 plugin; used by the node's systemd units",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			key, err := arn.Parse(keyARN)
			if err != nil {
				return exit{exitUsage, err}
			}
			// A socket's path has 108 characters at most, and the root of a simulated node may be longer.
			h := host.New(os.Getenv(host.RootEnv))
			dir, err := h.Path(path.Dir(kms.Socket))
			if err = errors.Join(err, h.MkdirAll(path.Dir(kms.Socket)), os.Chdir(dir)); err != nil {
				return err
			}
			clients, err := aws.New(c.Context(), aws.Options{Region: cmp.Or(region, key.Region), Partition: key.Partition, DNSSuffix: suffix,
				Endpoints: endpoints, FIPS: useFIPS, UserAgent: "rekindle/" + version})
			if err != nil {
				return err
			}
			return kms.NewPlugin(clients.KMS(), keyARN).Serve(c.Context(), path.Base(kms.Socket), func() error { return host.Notify(host.Ready) })
		},
	}
	command.Flags().StringVar(&keyARN, "key", "", "the ARN of the KMS key")
	command.Flags().StringVar(&region, "region", "", "the node's region, which has a replica of a multi-Region key (default: the key's)")
	command.Flags().StringVar(&suffix, "dns-suffix", "", "the domain of AWS services (default: the region's)")
	command.Flags().BoolVar(&useFIPS, "fips", false, "use the FIPS endpoint")
	command.Flags().StringToStringVar(&endpoints, "endpoint", nil, "the URL of a service, kms=URL or imds=URL")
	return command
}
