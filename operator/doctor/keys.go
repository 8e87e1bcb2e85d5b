package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

const (
	hintProtect = "copy the object onto itself with `aws s3 cp --sse aws:kms --sse-kms-key-id KEY`; see docs/guides/encrypt.md"
	hintExposed = "rotate what it holds, unless you have since, and delete that version; see docs/guides/encrypt.md"
)

// aliasTimeout leaves the check time for S3 where KMS has no endpoint.
const aliasTimeout = 2 * time.Second

// checkPrivateKeys finds the private keys that lack their KMS key, or have lacked it. wanted is pki.kmsKey.
func (b bucket) checkPrivateKeys(ctx context.Context, wanted string) (problems []Finding) {
	records := store.NewS3(b.clients.S3(b.region), b.name, b.prefix)
	keys, err := records.List(ctx, storekey.Private, 0)
	if err != nil {
		return cannotAsk("s3:ListBucket", err)
	}

	wanted = b.resolveAlias(ctx, wanted)
	verdict := "no private key has lost a KMS key"
	for _, key := range keys {
		versions, err := records.Protections(ctx, key)
		switch {
		case errors.Is(err, store.ErrDenied): // operators are often kept from the keys
			verdict = "not checked in full: that needs s3:ListBucketVersions, and s3:GetObject and s3:GetObjectVersion on " + storekey.Private + "*"
		case err != nil:
			return append(problems, fromError(Unknown, err)...)
		}
		if len(versions) > 0 {
			problems = append(problems, judgeProtections(key, versions, wanted)...)
		}
	}
	return orPassed(problems, "%s", verdict)
}

// resolveAlias returns the ARN of the key that an alias names. It returns any other name as it is, and so if KMS does not tell.
func (b bucket) resolveAlias(ctx context.Context, name string) string {
	if !strings.Contains(name, "alias/") {
		return name
	}
	ctx, cancel := context.WithTimeout(ctx, aliasTimeout)
	defer cancel()
	found, err := b.clients.KMS().DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &name})
	if err != nil || found.KeyMetadata == nil {
		return name
	}
	return sdk.ToString(found.KeyMetadata.Arn)
}

// judgeProtections judges an object's versions, newest first.
func judgeProtections(key string, versions []store.Protection, wanted string) []Finding {
	hasKey := func(p store.Protection) bool { return mayBeKey(p.KMSKey, wanted) }
	for i, version := range versions {
		before := slices.IndexFunc(versions[i:], hasKey)
		switch {
		case before <= 0:
		case i == 0:
			return problem(Warning, hintProtect, "%s was rewritten without its KMS key %s", key, versions[before].KMSKey)
		default:
			return problem(Warning, hintExposed, "%s has a version of %s that was written without its KMS key", key, human.Time(version.Written))
		}
	}

	if wanted != "" && !mayBeKey(versions[0].KMSKey, wanted) {
		return problem(Warning, hintProtect, "%s is not encrypted with pki.kmsKey, %s", key, wanted)
	}
	return nil
}

// mayBeKey compares a key's ARN with a configured name. No name or an alias may stand for any key, and
// a multi-Region key has one ID everywhere.
func mayBeKey(arn, name string) bool {
	id := name[strings.LastIndex(name, "/")+1:]
	return arn != "" && (strings.Contains(name, "alias/") || strings.HasSuffix(arn, id))
}

// privateKeysKey returns the first pki.kmsKey of the pools.
func privateKeysKey(pools []pool) string {
	for _, p := range pools {
		if key := p.config.PKI.KMSKey; key != "" {
			return key
		}
	}
	return ""
}
