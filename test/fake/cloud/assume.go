package cloud

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Trust lets instances with certain roles assume a role, as its trust policy would.
func (c *Cloud) Trust(role string, by ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trusts == nil {
		c.trusts = map[string][]string{}
	}
	c.trusts[role] = by
}

// Session is an assumed-role session.
type Session struct {
	Role, ARN   string
	Tags        map[string]string
	Credentials Credentials
}

// Session looks up a session by access key.
func (c *Cloud) Session(accessKeyID string) (Session, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.keys[accessKeyID]
	if p == nil || p.role == "" {
		return Session{}, false
	}
	return Session{Role: p.role, ARN: p.arn, Tags: p.tags, Credentials: p.credentials}, true
}

type assumed struct {
	Credentials struct {
		AccessKeyID     string `xml:"AccessKeyId"`
		SecretAccessKey string
		SessionToken    string
		Expiration      string
	}
	AssumedRoleUser struct {
		Arn           string
		AssumedRoleID string `xml:"AssumedRoleId"`
	}
}

// assumeRole requires the role to trust the caller. Trust covers both permissions that session tags need: assuming and tagging.
func assumeRole(a *call) (any, error) {
	arn, session := a.form.get("RoleArn"), a.form.get("RoleSessionName")
	role := arn[strings.LastIndexByte(arn, '/')+1:]
	if !slices.Contains(a.trusts[role], a.caller.role) {
		return nil, a.refuse(deny)
	}
	p := &principal{arn: a.arn("sts", "", "assumed-role/"+role+"/"+session), userID: a.roleID(role) + ":" + session, account: a.opts.AccountID,
		role: role, tags: map[string]string{}}
	for n := 1; a.form.get(fmt.Sprintf("Tags.member.%d.Key", n)) != ""; n++ {
		p.tags[a.form.get(fmt.Sprintf("Tags.member.%d.Key", n))] = a.form.get(fmt.Sprintf("Tags.member.%d.Value", n))
	}
	c := a.newKey("ASIA", p, a.now().Add(time.Hour))
	out := assumed{}
	out.Credentials.AccessKeyID, out.Credentials.SecretAccessKey = c.AccessKeyID, c.SecretAccessKey
	out.Credentials.SessionToken, out.Credentials.Expiration = c.SessionToken, c.Expiration.UTC().Format(time.RFC3339)
	out.AssumedRoleUser.Arn, out.AssumedRoleUser.AssumedRoleID = p.arn, p.userID
	return out, nil
}
