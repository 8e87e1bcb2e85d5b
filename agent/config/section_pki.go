package config

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// PKI configures the cluster's certificate authorities (CAs) and the certificates that they sign. The first master
// creates the CAs, and keeps them under `pki/` in the store. See docs/explanations/certificates.md.
type PKI struct {
	// KMSKey is the KMS key that encrypts the CAs' private keys in the store (SSE-KMS): its ARN, its ID, `alias/NAME`, or
	// the ARN of an alias. It must be in the bucket's region, or be a multi-Region key with a replica there. When absent,
	// the bucket's default encryption applies.
	KMSKey string `yaml:"kmsKey,omitempty" is:"KMS key"`
	// Seal also encrypts the private keys before they leave the node, under a data key that KMS wraps, so that a full copy
	// of the store does not reveal them. It needs a key of your own in `kmsKey`.
	Seal bool `yaml:"seal,omitempty"`
	// KeyAlgorithm is the algorithm of new keys, with kubeadm's names.
	KeyAlgorithm string `yaml:"keyAlgorithm,omitempty" oneof:"ECDSA-P256 ECDSA-P384 RSA-2048 RSA-3072 RSA-4096"`
	// Life is how long a component's certificate is valid, at least six times `timeouts.resync`. The agent renews a
	// certificate after two thirds of this time.
	Life time.Duration `yaml:"life,omitempty" within:"15m 8760h"`
	// AuthorityLife is how long the CAs that the agent creates are valid, at least four times `life`.
	AuthorityLife time.Duration `yaml:"authorityLife,omitempty" within:"8760h 262800h"`
	// Names are additional DNS names and IP addresses of the API server, without duplicates: `api.example.com`,
	// `*.api.example.com` or `10.0.0.9`.
	Names []string `yaml:"names,omitempty"`
	// Authorities are your own CAs, used instead of the store's, by name: `kubernetes`, `etcd`, `front-proxy` or
	// `service-account`. See docs/guides/own-ca.md.
	Authorities map[string]AuthorityRefs `yaml:"authorities,omitempty"`
}

// AuthorityRefs points to an operator-provided CA.
type AuthorityRefs struct {
	// Certificate is a PEM bundle, which every node reads. The first certificate signs, and the others are only trusted.
	// Required, except for `service-account`, which has none.
	Certificate Ref `yaml:"certificate,omitempty"`
	// Key is the private key as PEM, which only masters read. Required.
	Key Ref `yaml:"key,omitempty"`
}

// authorities lists the CAs that the operator may provide. The names duplicate agent/pki's, because that package depends on this one.
var authorities = []string{"kubernetes", "etcd", "front-proxy", "service-account"}

var (
	keyID    = `([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|mrk-[0-9a-f]{32})`
	keyAlias = `alias/[A-Za-z0-9/_-]{1,250}`
	kmsKey   = lazyRegexp(`^(arn:aws[a-z-]*:kms:([a-z0-9-]+):[0-9]{12}:(key/` + keyID + `|` + keyAlias + `)|` + keyID + `|` + keyAlias + `)$`)
)

func (v *validator) pki() {
	p := v.config.PKI
	v.seal(p)
	if p.KeyAlgorithm == "" {
		v.fail("pki.keyAlgorithm", "no algorithm", "write ECDSA-P256 or ECDSA-P384 or RSA-2048 or RSA-3072 or RSA-4096, or leave it out")
	}
	const year = 365 * day
	if p.Life <= year && p.AuthorityLife >= year && p.AuthorityLife < minCALifeFactor*p.Life {
		v.fail("pki.authorityLife", p.AuthorityLife.String()+" is too short for certificates that live "+p.Life.String(),
			"write at least "+(minCALifeFactor*p.Life).String()+", so that a CA can be replaced in time")
	}
	// A certificate is due for renewal with a third of its lifetime left, and the daemon checks it on every resync.
	if p.Life >= 15*time.Minute && p.Life < 6*v.config.Timeouts.Resync {
		v.fail("pki.life", p.Life.String()+" leaves no time to renew: the agent checks every "+v.config.Timeouts.Resync.String(),
			"write at least "+(6*v.config.Timeouts.Resync).String()+", or a shorter timeouts.resync")
	}
	for i, name := range p.Names {
		v.certName(itemPath("pki.names", i), name)
	}
	uniqueBy(v, "pki.names", p.Names, func(name string) string {
		if a, err := netip.ParseAddr(name); err == nil {
			return a.String()
		}
		return strings.ToLower(name)
	}, "")
	for name, refs := range p.Authorities {
		v.authority(childPath("pki.authorities", name), name, refs)
	}
}

// seal checks that pki.kmsKey is usable for pki.seal.
func (v *validator) seal(p PKI) {
	switch {
	case p.Seal && p.KMSKey == "":
		v.fail("pki.seal", "sealing requires a KMS key", "set pki.kmsKey, too")
	case p.Seal && strings.Contains(p.KMSKey, "alias/aws/"):
		v.fail("pki.kmsKey", quote(p.KMSKey)+" can only be used by AWS services", "create a customer managed key to seal with, or remove pki.seal")
	}
}

// kmsKey validates a KMS key. If the key names a region, it must be the bucket's, unless it is a multi-Region key.
func (v *validator) kmsKey(path, key string) {
	m := kmsKey.FindStringSubmatch(key)
	switch {
	case m == nil:
		remedy := "write the key's ARN or id, or alias/NAME"
		if id, ok := strings.CutPrefix(key, "key/"); ok && kmsKey.MatchString(id) {
			remedy = "write " + id
		} else if kmsKey.MatchString("alias/" + key) {
			remedy = "write the key's ARN or id, or for an alias alias/" + truncate(key, 60)
		}
		v.fail(path, "not a KMS key: "+quote(key), remedy)
	case m[2] != "" && v.config.AWS.Region != "" && m[2] != v.config.AWS.Region && !strings.Contains(key, ":key/mrk-"):
		v.fail(path, "a key in "+m[2]+" for a store in "+v.config.AWS.Region, "name a key of the bucket's region")
	}
}

// certName validates a subject alternative name: an IP address, or a DNS name whose first label may be a wildcard.
func (v *validator) certName(path, name string) {
	if a, err := netip.ParseAddr(name); err == nil {
		if a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() || a.Is4In6() {
			v.fail(path, "not an address of a server: "+quote(name), "write the address that clients use")
		}
		return
	}
	switch {
	case name == "":
		v.fail(path, "an empty name", "remove it")
	case strings.ContainsAny(name, ":/"):
		v.fail(path, "not a name or an address: "+quote(name), "write it without scheme, port, brackets and path")
	case strings.Contains(strings.TrimPrefix(name, "*."), "*"):
		v.fail(path, "a wildcard that is not the first label: "+quote(name), "write *.DOMAIN, or every name")
	case strings.Trim(name, "0123456789.") == "":
		v.fail(path, "not an address: "+quote(name), "write four numbers from 0 to 255")
	default:
		v.domain(path, strings.TrimPrefix(name, "*."))
	}
}

func (v *validator) authority(path, name string, refs AuthorityRefs) {
	if !slices.Contains(authorities, name) {
		remedy := "the CAs are " + strings.Join(authorities, ", ")
		for _, known := range authorities {
			if EditDistance(normalizeKey(known), normalizeKey(name)) < 3 {
				remedy = "did you mean " + known + "?"
			}
		}
		v.failKey(path, "unknown authority "+quote(name), remedy)
		return
	}
	switch {
	case name == "service-account" && refs.Certificate != "":
		v.fail(path+".certificate", "service-account is a key pair and has no certificate", "remove it; key is enough")
	case name != "service-account" && refs.Certificate == "":
		v.fail(path, "a CA without certificate", "set certificate to a reference, for instance s3:pki/"+name+".crt")
	}
	switch {
	case refs.Key == "":
		v.fail(path, "a CA without key", "set key to a reference, for instance ssm:/"+name+"-key: masters sign with it")
	case refs.Key == refs.Certificate:
		v.fail(path+".key", "certificate and key are read from the same place", "store the key separately: every node reads the certificate")
	}
}
