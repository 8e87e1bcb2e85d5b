package doctor

import (
	"encoding/base64"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/store"
)

// account answers requests from a table. An EC2 or Auto Scaling request is named by its action, an S3 request by its method and
// subresource. An answer that begins with ! is an error code.
type account map[string]string

func (a account) RoundTrip(r *http.Request) (*http.Response, error) {
	name := r.Method + " " + strings.TrimSuffix(r.URL.RawQuery, "=")
	if r.Method == http.MethodPost {
		body, _ := io.ReadAll(r.Body)
		form, _ := url.ParseQuery(string(body))
		_, target, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		name = form.Get("Action") + target
	}

	if name == getObject && path.Base(r.URL.Path) != "cluster.yaml" {
		name = path.Base(r.URL.Path)
	}

	answer := &awstest.Answer{Code: http.StatusOK, Body: a[name]}
	if _, known := a[name]; !known && path.Ext(name) != "" {
		answer.Body = "!NoSuchKey"
	}
	if code, refused := strings.CutPrefix(answer.Body, "!"); refused {
		answer = &awstest.Answer{Code: http.StatusPreconditionFailed, Body: "<Error><Code>" + code + "</Code></Error>"}
		if code == "AccessDenied" {
			answer.Code = http.StatusForbidden
		}
		if r.Method == http.MethodPost {
			answer = awstest.Refusal(http.StatusForbidden, code)
		}
	}
	response, err := answer.RoundTrip(r)
	skew, _ := time.ParseDuration(a["skew"]) // none by default
	response.Header.Set("Date", time.Now().Add(skew).UTC().Format(http.TimeFormat))
	response.Header.Set("Content-Length", strconv.Itoa(len(answer.Body)))
	response.Header.Set("ETag", `"1"`)
	return response, err
}

const (
	getObject = "GET x-id=GetObject"
	putObject = "PUT x-id=PutObject"
	listing   = "GET list-type=2&prefix=prod%2Fobjects%2F"
	digest    = "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881" // of "x"
	allOpen   = `<item><ipProtocol>-1</ipProtocol><groups><item><groupId>sg-1</groupId></item></groups></item>`
)

// healthy has one master in a group, as the documentation asks.
var healthy = account{
	getObject: "cluster: prod\nlifecycle: {launchHook: up}\n",
	putObject: "!PreconditionFailed",
	digest:    "x",
	listing:   `<R><Contents><Key>prod/objects/` + digest + `</Key><Size>1</Size><StorageClass>GLACIER_IR</StorageClass></Contents></R>`,
	"manifest.json": `{"version": 1, "objects": [{"path": "runc", "size": 1, "sha256": "` + digest + `",
"chunks": [{"sha256": "` + digest + `", "blake3": "` + digest + `"}]}]}`,
	"GET versioning": `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`,
	"GET lifecycle": `<LifecycleConfiguration>
<Rule><ID>parts</ID><Status>Enabled</Status><Filter/><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>
<Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>prod/nodes/</Prefix></Filter><Expiration><Days>30</Days></Expiration></Rule>
</LifecycleConfiguration>`,
	"DescribeInstances": `<R><reservationSet><item><instancesSet><item><instanceId>i-1</instanceId><privateIpAddress>10.0.0.1</privateIpAddress>
<instanceType>m5.large</instanceType><cpuOptions><coreCount>1</coreCount><threadsPerCore>2</threadsPerCore></cpuOptions>
<tagSet><item><key>rekindle:role</key><value>master</value></item><item><key>aws:autoscaling:groupName</key><value>masters</value></item></tagSet>
<metadataOptions><httpTokens>required</httpTokens><httpPutResponseHopLimit>1</httpPutResponseHopLimit><instanceMetadataTags>enabled</instanceMetadataTags></metadataOptions>
<groupSet><item><groupId>sg-1</groupId></item></groupSet><rootDeviceName>/dev/xvda</rootDeviceName>
<blockDeviceMapping><item><deviceName>/dev/xvda</deviceName><ebs><volumeId>vol-1</volumeId></ebs></item></blockDeviceMapping>
</item></instancesSet></item></reservationSet></R>`,
	"DescribeInstanceAttribute": `<R><userData><value>` + base64.StdEncoding.EncodeToString([]byte("lifecycle: {terminationHook: down}")) + `</value></userData></R>`,
	"DescribeLifecycleHooks": `<R><DescribeLifecycleHooksResult><LifecycleHooks>
<member><LifecycleHookName>up</LifecycleHookName><LifecycleTransition>autoscaling:EC2_INSTANCE_LAUNCHING</LifecycleTransition><HeartbeatTimeout>600</HeartbeatTimeout></member>
<member><LifecycleHookName>down</LifecycleHookName><LifecycleTransition>autoscaling:EC2_INSTANCE_TERMINATING</LifecycleTransition><HeartbeatTimeout>300</HeartbeatTimeout></member>
</LifecycleHooks></DescribeLifecycleHooksResult></R>`,
	"DescribeAutoScalingGroups": `<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member>
<AutoScalingGroupName>masters</AutoScalingGroupName><DesiredCapacity>1</DesiredCapacity><Instances><member/></Instances><Tags>
<member><Key>k8s.io/cluster-autoscaler/enabled</Key><PropagateAtLaunch>false</PropagateAtLaunch></member>
</Tags></member></AutoScalingGroups></DescribeAutoScalingGroupsResult></R>`,
	"DescribeSecurityGroups": `<R><securityGroupInfo><item><groupId>sg-1</groupId><ipPermissions>` + allOpen + `</ipPermissions>
<ipPermissionsEgress><item><ipProtocol>-1</ipProtocol><ipRanges><item><cidrIp>0.0.0.0/0</cidrIp></item></ipRanges></item></ipPermissionsEgress>
</item></securityGroupInfo></R>`,
	"DescribeAccountSettings": `<R><DescribeAccountSettingsResult><Settings>
<member><Name>launchBeforeTerminate</Name><Value>disabled</Value></member></Settings></DescribeAccountSettingsResult></R>`,
	"DescribeScalingActivities": activities(),
	"DescribeAddresses":         `<R><addressesSet><item/></addressesSet></R>`,
	"GetEbsDefaultKmsKeyId":     `<R><kmsKeyId>alias/aws/ebs</kmsKeyId></R>`,
	"GetServiceQuota":           `{"Quota": {"Value": 32.0}}`,
	"DescribeVolumes":           `<R><volumeSet><item><size>40</size></item></volumeSet></R>`,

	"DescribeAvailabilityZones":     inZones("availabilityZoneInfo", "zoneName", "dcba"),
	"DescribeInstanceTypeOfferings": offeredIn("abcd"),
	"DescribeInstanceTypes": `<R><instanceTypeSet><item><networkInfo>
<encryptionInTransitSupported>true</encryptionInTransitSupported></networkInfo></item></instanceTypeSet></R>`,
}

// problems returns the findings that are not OK, one a line.
func problems(all []Finding) string {
	var lines []string
	for _, f := range all {
		if f.State != OK {
			lines = append(lines, f.Check+" "+string(f.State)+": "+f.Message+": "+f.Remedy)
		}
	}
	return strings.Join(lines, "\n")
}

func TestEachCheckOfTheAccountBreaks(t *testing.T) {
	for name, c := range map[string]struct{ request, old, now, want string }{
		"nothing is wrong":   {},
		"an empty store":     {getObject, "", "!NoSuchKey", "store failed: s3://b/prod has no cluster.yaml"},
		"a wrong clock":      {"skew", "", "-5m", "clock failed: this clock is 5m"},
		"an archived object": {listing, "GLACIER_IR", "GLACIER", "contents failed: runc of the newest publication"},
		"a denied object":    {digest, "", "!AccessDenied", "contents unknown: "},
		"no signature": {getObject, "\n", "\nassets: {publicKey: RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3}\n",
			"contents failed: the newest publication"},
		"no conditions":            {putObject, "", " ", "conditional writes failed"},
		"a reader's credentials":   {putObject, "", "!AccessDenied", "conditional writes unknown: s3:PutObject is denied"},
		"no versions":              {"GET versioning", "Enabled", "Suspended", "versioning warning"},
		"no rules":                 {"GET lifecycle", "", "!NoSuchLifecycleConfiguration", "lifecycle rules warning"},
		"a rule for the store":     {"GET lifecycle", "prod/nodes/", "pro", `lifecycle rules failed: the rule "old" expires prod/etcd/`},
		"a rule for some backups":  {"GET lifecycle", "prod/nodes/", "prod/etcd/main/", `lifecycle rules failed`},
		"a rule for another store": {"GET lifecycle", "prod/nodes/", "production/", ""},
		"a rule that archives": {"GET lifecycle", "<Filter/>", "<Filter/><Transition><StorageClass>GLACIER</StorageClass></Transition>",
			`lifecycle rules failed: the rule "parts" archives`},
		"no instances":           {"DescribeInstances", "", "<R/>", "instances failed: no instance in eu-central-1"},
		"no right to see them":   {"DescribeInstances", "", "!UnauthorizedOperation", "instances unknown: ec2:DescribeInstances is denied"},
		"two hops":               {"DescribeInstances", "Limit>1", "Limit>2", "hop limit warning: on masters"},
		"IMDSv1":                 {"DescribeInstances", "required", "optional", "hop limit warning"},
		"pods need the metadata": {getObject, "\n", "\nnetwork: {podMetadata: true}\n", "hop limit failed"},
		"a misspelt hook":        {getObject, "up", "upp", "hooks failed: masters waits for the hook up"},
		"a short hook":           {"DescribeLifecycleHooks", "300", "60", "hooks failed: the hook down of masters can time out"},
		"a long hook": {"DescribeLifecycleHooks", "300", "600", "hooks warning: the hook down of masters can hold a dead " +
			"machine for 600 s: update the Terraform module and apply, or run " +
			"`aws autoscaling put-lifecycle-hook --auto-scaling-group-name 'masters' " +
			"--lifecycle-hook-name down --lifecycle-transition autoscaling:EC2_INSTANCE_TERMINATING --heartbeat-timeout 180"},
		"no termination hook": {"DescribeLifecycleHooks", "TERMINATING", "LAUNCHING", "hooks warning: masters does not wait for a node to be drained"},
		"a slash in a tag":    {"DescribeAutoScalingGroups", "false", "true", "tags failed: masters cannot launch"},
		"only TCP": {"DescribeSecurityGroups", "<ipProtocol>-1</ipProtocol>", "<ipProtocol>tcp</ipProtocol><fromPort>0</fromPort><toPort>65535</toPort>",
			"ports failed: masters cannot reach UDP 3987 on masters"},
		"no way out":             {"DescribeSecurityGroups", "0.0.0.0/0", "192.0.2.0/24", "ports failed"},
		"no room for a refresh":  {"GetServiceQuota", "32", "3", "quotas warning: 1 of 3 on-demand vCPUs are free, and an instance refresh"},
		"no right to the quotas": {"GetServiceQuota", "", "!AccessDeniedException", ""},
		"a short group":          {"DescribeAutoScalingGroups", "Capacity>1", "Capacity>3", "launches warning: masters has 1 of 3"},
		"a small disk":           {"DescribeVolumes", "40", "20", "disk warning: the root volume of masters has 20 GiB"},
	} {
		t.Run(name, func(t *testing.T) {
			a := maps.Clone(healthy)
			a[c.request] = c.now
			if c.old != "" {
				a[c.request] = strings.Replace(healthy[c.request], c.old, c.now, 1)
			}

			clients := awstest.Clients(t, a)
			got := problems(Account(t.Context(), clients, "s3://b/prod", store.NewS3(clients.S3(""), "b", "prod")))
			if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}
