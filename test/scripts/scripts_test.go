// Package scripts drives the real rekindle binary, as its users do: one txtar script per verb or behaviour. A script may
// use everything of testscript (github.com/rogpeppe/go-internal/testscript) and these commands:
//
//	realistic
//		gives the script the agent with the real times, and whole programs as assets. It comes before all other commands.
//		Other scripts get an agent whose pauses last a quarter (internal/pace), and assets that only start the programs.
//		A script that must act within a node's turn needs it. The flag -realistic gives it to all scripts.
//	cloud REGION
//		opens the script's AWS region; without it the first instance opens cn-north-1. $STORE is an empty store in
//		its own bucket; $S3 is the endpoint.
//	instance NAME [role=R] [tags=K=V,...] [type=T] [user-data=FILE] [config=FILE] [imds-tags=off]
//		launches an instance whose disk is $WORK/NAME, and makes it the current one: $ROOT is its disk, $ID its id, $IP its
//		address, and $AWS_EC2_METADATA_SERVICE_ENDPOINT its metadata service. Its image configures the
//		endpoints of the region; config=FILE overrides that. Nothing runs on it: use `exec rekindle run --root $ROOT`.
//		If the instance already exists, it just becomes the current one.
//	group NAME ROLE USER-DATA [launch-hook] [TAG=VALUE...]
//		makes an Auto Scaling group of one, with a termination hook. `instance NAME group=GROUP` takes its newest instance.
//	refresh GROUP [AMI]
//		gives a group another AMI, and starts a refresh as the module does. Without an AMI it cancels the refresh.
//	members GROUP STATE...
//		waits until the group's members have these lifecycle states, oldest first, for at most two minutes.
//	scale GROUP SIZE
//		sets a group's desired capacity.
//	suspend GROUP [PROCESS...]
//		suspends these processes of a group, and no others.
//	impair NAME check|host
//		fails an instance's status check, or keeps it shutting-down for ever once it is terminated.
//	freeze NAME
//		suspends an instance's agent and units, so it is silent while EC2 says that it runs.
//	thaw NAME units|agent
//		lets its units or its agent go on. Without the agent, nothing on the instance reads the store.
//	backdate NAME DURATION
//		makes an instance's termination have begun so much earlier.
//	remedy TEXT
//		runs the one command that the last output has on a line of its own, as `follow` does. It must contain TEXT.
//	aws ARG...
//		runs the AWS CLI against the region, with the keys of an administrator.
//	fault SERVICE[/ACTION] EFFECT [COUNT]
//		denies, throttles or fails requests to a service, forever or COUNT times.
//	volume ID KEY=VALUE,... [stuck]
//		makes an EBS volume with tags. A stuck one stays in the state "attaching".
//	mount FILE DIR
//		loop-mounts a file, for scripts that begin with `[!root] skip`.
//	allow [ACTION...]
//		replaces the instances' permissions on the bucket: s3:GetObject, s3:ListBucket, ...
//	stock DIR ROLE...
//		fills DIR with stand-ins for the assets that the built-in roles ask for, and the real etcd.
//	[!] publish DIR [FLAG...]
//		runs `rekindle publish DIR $STORE` with the keys of an administrator.
//	[!] pki VERB [ARG...]
//		runs `rekindle pki VERB` with the keys of an administrator.
//	etcd [EXIT CODE] VERB [ARG...]
//		runs `rekindle etcd VERB --store $STORE` with the keys of an administrator, and checks its exit code.
//	operator [EXIT CODE] ARG...
//		runs rekindle with the keys of an administrator.
//	as JOB [EXIT CODE] ARG...
//		runs rekindle with the keys of a person whose IAM policy is in JOB.json. The bucket and the region enforce that policy.
//	readable JOB
//		prints the store's keys whose objects that person can read.
//	overview [EXIT CODE] TEXT [FLAG...]
//		runs `rekindle status $STORE` as an administrator until it has that exit code and prints TEXT, for at most two minutes.
//	follow PAGE TEXT [EXIT CODE,...]
//		runs the command with TEXT on a page of the manual, such as guides/rollback, in bash and with the keys of an administrator.
//		A command that begins with sudo runs on the current instance instead.
//	kms [EXCEPTION]
//		starts a KMS with one key, $KMSKEY, or makes it fail every request with EXCEPTION from now on.
//	kmskey
//		makes a multi-Region key in the region's KMS that instances may use: $KMSKEY.
//	upload DIR
//		copies files to the store one by one, without a manifest.
//	tag KEY=VALUE...
//		adds tags to the current instance.
//	metadata PATH VALUE
//		changes what the current instance's metadata service answers below /latest.
//	keypair NAME [PASSWORD]
//		makes minisign keys: $WORK/NAME.key and $NAME, the public one.
//	mirror DIR
//		serves a directory as $MIRROR; mirror.log lists the requests.
//	internet [unpromoted-etcd]
//		starts the hosts that `rekindle mirror` downloads from, behind a proxy on loopback whose CA certificate is in $CA.
//	proxy [USER:PASSWORD]
//		starts a proxy at $PROXY that leads from 0.0.0.0:1 to S3 and from 0.0.0.0:2 to the other services; proxy.log lists the requests.
//	spoil HOST EFFECT COUNT
//		injects a fault (cut, lie, lack, ...) into one of those hosts; package internet lists the effects.
//	eventually [!] PROGRAM [ARG...]
//		runs the program until it succeeds (or, with !, fails), for at most a minute.
//	encrypted PREFIX KEY
//		checks that all writes under the store's PREFIX asked S3 to encrypt with a KMS key, and no others did;
//		"encrypted nothing" checks that none did, so the bucket's default applies.
//	asked SERVICE COUNT
//		checks how many requests the current instance has sent to an AWS service: imds, ec2, sts, ...
//	stored PATH
//		prints an object of the store.
//	answers URL
//		polls the URL until it returns 200, for at most a minute.
//	wellformed FILE
//		checks that a file is XML.
//	put KEY
//		writes a key to the current instance's etcd.
//	keys [KEY]
//		prints that etcd's keys, one a line. Given a KEY, it first waits for it, for at most a minute.
//	fill MEGABYTES
//		writes so much to that etcd, and prints the error of each write that fails.
//	writable
//		waits until that etcd accepts a write, for at most two minutes.
//	[!] request operator|anonymous PATH [BODY]
//		asks that etcd's HTTP interface, with or without a client certificate, and prints the answer.
//	certificate client|server FILE AUTHORITY
//		verifies a certificate, and prints its subject and addresses.
//	crash TEXT
//		kills the current instance's processes whose command line contains TEXT. There must be one.
//	kops state | start [trusting] | put KEY [VALUE] | backup | stop [MEMBER]
//		imitates kOps: its keysets in $WORK/kops, and three members of etcd, of which $OLD is the first one's URL. $A, $B and $C are
//		the flags that locate them. With "trusting", they accept the peers' authority from clients too.
//	hangup
//		sends SIGHUP to the agent of the current instance: resync now.
//
// $RELEASED is a directory with one archive per release, COMMIT.tgz. It has a master's disk (node) and store (store) as that release left
// them after the keys "before" and "after" were written to etcd. It belongs to the first instance that a script launches. record.sh in
// that directory writes the archive of a new release, and released_test.go lists them all.
// The CAs in 1dc4a70.tgz expire in December 2036, and those in the others in 2056.
//
// A script may run only the programs that every Debian has: no curl, openssl or pkill. One that needs more, or is slow, begins with
// `[short] skip`, and `make test-all` runs it.
//
// To add a script, create FILE.txtar here. Scripts run in parallel: they share the machine, but each has its own region.
package scripts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"rekindle/test/lab/boots/site"
	"rekindle/test/lab/node"
)

// region is the S3 server's region. All scripts use it except those that test AWS partitions.
const region = "cn-north-1"

var (
	whole, quick kit
	stores       *site.Stores
	here         string
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "scripts")
	if err == nil {
		defer os.RemoveAll(dir)
		here, err = os.Getwd() // the S3 server changes it
	}
	if err == nil {
		whole, quick, err = buildKits(ctx, dir)
	}
	if err == nil {
		stores, err = site.OpenStores(ctx, filepath.Join(dir, "s3"), region)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer stores.Close()
	return m.Run()
}

func TestScripts(t *testing.T) {
	t.Cleanup(func() { closing.report(t) }) // when all scripts have ended
	runInOrder(t, testscript.Params{
		Files:               slowestFirst(t),
		Setup:               setup,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") != "",
		Condition: func(name string) (bool, error) {
			if name != "root" {
				return false, fmt.Errorf("unknown condition %s", name)
			}
			return os.Getuid() == 0, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"realistic":   command(beRealistic),
			"cloud":       command(openCloud),
			"instance":    command(launch),
			"fault":       command(fault),
			"terminate":   command(terminate),
			"unplug":      command(unplug),
			"freeze":      command(freeze),
			"thaw":        command(thaw),
			"group":       command(group),
			"refresh":     command(refresh),
			"members":     command(members),
			"suspend":     command(suspend),
			"impair":      command(impair),
			"backdate":    command(backdate),
			"remedy":      command(remedy),
			"aws":         command(func(s script, args []string) error { return s.typed("aws " + strings.Join(args, " ")) }),
			"volume":      command(volume),
			"mount":       command(mount),
			"allow":       command(allow),
			"stock":       command(stock),
			"publish":     publish,
			"pki":         pki,
			"etcd":        command(etcdVerb),
			"operator":    command(func(s script, args []string) error { return s.administer(cutExitCode(args)) }),
			"as":          command(as),
			"readable":    command(readable),
			"scale":       command(scale),
			"overview":    command(overview),
			"follow":      command(follow),
			"kms":         command(serveKMS),
			"kmskey":      command(createKey),
			"keypair":     command(keypair),
			"mirror":      command(mirror),
			"eventually":  eventually,
			"hangup":      command(hangup),
			"asked":       command(asked),
			"encrypted":   command(encrypted),
			"stored":      command(stored),
			"tag":         command(tag),
			"metadata":    command(metadata),
			"upload":      command(upload),
			"answers":     command(answers),
			"wellformed":  command(wellformed),
			"internet":    command(openInternet),
			"proxy":       command(openProxy),
			"put":         command(put),
			"keys":        command(keys),
			"fill":        command(fill),
			"writable":    command(writable),
			"request":     request,
			"certificate": command(certificate),
			"crash":       command(crash),
			"kops":        command(kops),
			"chart":       command(publishChart),
			"spoil":       command(spoil),
		},
	})
}

// setup gives every script the binary and a state of its own.
func setup(env *testscript.Env) error {
	own := &state{kit: quick, machines: map[string]*site.Machine{}}
	if *allRealistic {
		own.kit = whole
	}

	env.Values[stateKey{}] = own
	env.Setenv("RELEASED", filepath.Join(here, "testdata", "released"))
	env.Vars = append(append(env.Vars, site.Quick), node.RuntimeEnv()...)
	env.Setenv("PATH", own.path(env.Getenv("PATH")))
	return nil
}
