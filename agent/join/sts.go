package join

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	stsTimeout     = 10 * time.Second // per request
	maxSTSResponse = 64 << 10
)

// identify verifies the proof with STS and returns the caller's ARN.
//
// The master builds the request from its own STS endpoint, the validated parameters and header values derived from what it received.
// STS therefore accepts only a signature over exactly those values.
//
// headers holds the signed headers other than Host.
func (s *Server) identify(ctx context.Context, p proof, headers map[string]string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stsTimeout)
	defer cancel()
	target := *cmp.Or(p.twin, s.sts)
	target.RawQuery = p.query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return "", errors.New("sts: cannot build a request from the proof")
	}
	req.Host = p.host
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	res, err := s.http.Do(req)
	if err != nil {
		return "", fmt.Errorf("sts: %w", withoutURL(err))
	}
	defer res.Body.Close()
	if res.StatusCode >= 300 && res.StatusCode < 400 {
		return "", refuse(Redirected, "sts: status %d", res.StatusCode)
	}
	data, err := io.ReadAll(io.LimitReader(res.Body, maxSTSResponse+1))
	if err != nil {
		return "", fmt.Errorf("sts: %w", withoutURL(err))
	}
	if len(data) > maxSTSResponse {
		return "", fmt.Errorf("sts: an answer of more than %d bytes", maxSTSResponse)
	}
	if res.StatusCode != http.StatusOK {
		return "", stsError(res.StatusCode, data)
	}
	return callerARN(data)
}

// withoutURL strips the URL from a net/http error, because it contains the session token.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// stsError classifies an STS error by its code. It omits the message, because on a signature mismatch STS echoes the text to be
// signed, including the session token.
func stsError(status int, data []byte) error {
	var answer struct {
		XMLName xml.Name `xml:"ErrorResponse"`
		Code    string   `xml:"Error>Code"`
		Message string   `xml:"Error>Message"`
	}
	if err := xml.Unmarshal(data, &answer); err != nil || answer.Code == "" {
		return fmt.Errorf("sts: status %d without an STS error code", status)
	}
	code := answer.Code
	switch {
	case status >= 500, status == http.StatusTooManyRequests, strings.Contains(code, "Throttl"),
		code == "RequestLimitExceeded", code == "TooManyRequestsException", code == "RegionDisabledException":
		// Throttling comes with status 400 (aws-iam-authenticator #382).
		return fmt.Errorf("sts: status %d: %.40s", status, code)
	case code == "SignatureDoesNotMatch" && (strings.HasPrefix(answer.Message, "Signature expired") ||
		strings.HasPrefix(answer.Message, "Signature not yet current")):
		// https://docs.aws.amazon.com/IAM/latest/UserGuide/signature-v4-troubleshooting.html
		return refuse(Late, "sts: status %d: %s (signing time out of range)", status, code)
	case code == "ExpiredToken", code == "ExpiredTokenException", code == "RequestExpired", code == "RequestInTheFuture":
		return refuse(Late, "sts: status %d: %s", status, code)
	case code == "SignatureDoesNotMatch", code == "InvalidSignatureException":
		return refuse(Altered, "sts: status %d: %s", status, code)
	}
	return refuse(BadProof, "sts: status %d: %.40q", status, code)
}

// callerARN parses a GetCallerIdentity response. It requires exactly one result with one ARN, and no trailing data.
func callerARN(data []byte) (string, error) {
	var answer struct {
		XMLName xml.Name `xml:"GetCallerIdentityResponse"`
		Results []struct {
			ARN     []string `xml:"Arn"`
			Account []string `xml:"Account"`
		} `xml:"GetCallerIdentityResult"`
	}
	decoder := xml.NewDecoder(bytes.NewReader(bytes.TrimSpace(data)))
	if err := decoder.Decode(&answer); err != nil {
		return "", errors.New("sts: not a GetCallerIdentity response")
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return "", errors.New("sts: trailing data after the response")
	}
	if len(answer.Results) != 1 || len(answer.Results[0].ARN) != 1 || len(answer.Results[0].Account) != 1 {
		return "", errors.New("sts: the response does not name exactly one caller")
	}
	arn := answer.Results[0].ARN[0]
	if fields := strings.SplitN(arn, ":", 6); len(fields) != 6 || fields[4] != answer.Results[0].Account[0] {
		return "", errors.New("sts: the response names two accounts")
	}
	return arn, nil
}
