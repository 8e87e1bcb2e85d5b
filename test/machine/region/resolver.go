package region

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"time"

	"rekindle/test/storm/witness/wait"
)

// NamedYAML is ImageYAML with names in place of addresses, for the first region. An instance then needs ResolvConf, and ServeNames.
const NamedYAML = `aws:
  endpoints:
    ec2: https://ec2.cn-north-1.amazonaws.com.cn
    autoscaling: https://autoscaling.cn-north-1.amazonaws.com.cn
    sts: https://sts.cn-north-1.amazonaws.com.cn
    ssm: https://ssm.cn-north-1.amazonaws.com.cn
    kms: https://kms.cn-north-1.amazonaws.com.cn
    route53: https://10.61.0.1
    s3: https://s3.cn-north-1.amazonaws.com.cn
  pathStyle: true
`

// ResolvConf is the /etc/resolv.conf of an instance that asks the server of ServeNames.
var ResolvConf = fmt.Sprintln("nameserver", SpareAddress)

// resolverLimit is how long dnsmasq may take to listen.
const resolverLimit = 30 * time.Second

// ServeNames runs dnsmasq as the VPC's resolver, until stop is called. It answers for Names, and says that no other name exists.
func (r *Region) ServeNames(ctx context.Context) (stop func(), err error) {
	args := []string{
		"--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--user=root", "--log-facility=/dev/null",
		"--no-resolv", "--no-hosts", "--local=/#/", "--bind-interfaces", "--listen-address=" + SpareAddress.String(),
	}
	for name, address := range r.Names() {
		args = append(args, fmt.Sprintf("--host-record=%s,%s", name, address))
	}
	server := exec.Command("dnsmasq", args...)
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		return nil, fmt.Errorf("%w: run make deps-machines", err)
	}
	stop = func() {
		_ = server.Process.Kill() // it fails if dnsmasq has exited
		_ = server.Wait()
	}

	ctx, cancel := context.WithTimeout(ctx, resolverLimit)
	defer cancel()
	err = wait.For(ctx, "dnsmasq", func() error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(SpareAddress.String(), "53"))
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}
