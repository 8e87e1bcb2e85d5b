package pki

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"rekindle/agent/status/reasons"
)

// The PEM blocks that are read and written.
const (
	certificateBlock = "CERTIFICATE"
	publicBlock      = "PUBLIC KEY"
	ecBlock          = "EC PRIVATE KEY" // SEC 1
	rsaBlock         = "RSA PRIVATE KEY"
	pkcs8Block       = "PRIVATE KEY"
	encryptedBlock   = "ENCRYPTED PRIVATE KEY"
	ecParameters     = "EC PARAMETERS" // openssl ecparam -genkey writes them before the key
)

// Parser limits. An authority is a few kilobytes, and has two generations during a rotation.
const (
	maxPEM          = 256 << 10
	maxCertificates = 16
)

// ParseCertificates parses a PEM bundle that lists the signing certificate first. It ignores text between blocks, which openssl
// writes, and rejects other block types.
func ParseCertificates(data []byte) ([]*x509.Certificate, error) {
	return parseAll(data, certificateBlock, "certificates", x509.ParseCertificate)
}

// ParsePublicKeys parses a bundle of PEM (PKIX) public keys that lists the signer's key first.
func ParsePublicKeys(data []byte) ([]crypto.PublicKey, error) {
	data = bytes.ReplaceAll(data, []byte(" RSA "+publicBlock+"-"), []byte(" "+publicBlock+"-")) // kOps gives PKIX keys this label
	return parseAll(data, publicBlock, "public keys", func(der []byte) (crypto.PublicKey, error) {
		key, err := x509.ParsePKIXPublicKey(der)
		if pkcs1, errPKCS1 := x509.ParsePKCS1PublicKey(der); errPKCS1 == nil {
			key, err = pkcs1, nil
		}
		if err == nil {
			err = validatePublicKey(key)
		}
		return key, err
	})
}

// parseAll parses one or more blocks of the same type.
func parseAll[T any](data []byte, kind, what string, parse func(der []byte) (T, error)) (all []T, err error) {
	err = eachBlock(data, func(block *pem.Block) error {
		if block.Type != kind {
			return fmt.Errorf("found a %s, expected only %s", block.Type, what)
		}
		one, err := parse(block.Bytes)
		all = append(all, one)
		return err
	})
	if err == nil && len(all) == 0 {
		err = errors.New("none found")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return all, nil
}

// ParseKey parses one PEM-encoded ECDSA or RSA private key (SEC 1, PKCS #1 or PKCS #8). Errors never contain key material.
func ParseKey(data []byte) (crypto.Signer, error) {
	var key crypto.Signer
	err := eachBlock(data, func(block *pem.Block) error {
		if block.Type == ecParameters {
			return nil
		}
		if key != nil {
			return errors.New("more than one key")
		}
		var err error
		key, err = parseKeyBlock(block)
		return err
	})
	if err == nil && key == nil {
		err = errors.New("none found")
	}
	if err == nil {
		err = validatePublicKey(key.Public())
	}
	if err != nil {
		return nil, fmt.Errorf("private key: %w", err)
	}
	return key, nil
}

func parseKeyBlock(block *pem.Block) (crypto.Signer, error) {
	if block.Type == encryptedBlock || block.Headers["DEK-Info"] != "" {
		return nil, reasons.Fail(reasons.PKIBlocked, "decrypt it first: openssl pkey -in KEY -out PLAIN",
			errors.New("it is encrypted with a password"))
	}
	var parsed any
	var err error
	switch block.Type {
	case ecBlock:
		parsed, err = x509.ParseECPrivateKey(block.Bytes)
	case rsaBlock:
		parsed, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case pkcs8Block:
		parsed, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	default:
		return nil, fmt.Errorf("found a %s, expected a private key", block.Type)
	}
	if err != nil {
		return nil, errors.New("it cannot be parsed") // the standard library's error may quote the input
	}
	if key, ok := parsed.(crypto.Signer); ok {
		return key, nil // ParseKey checks the type and size
	}
	return nil, fmt.Errorf("of type %T: use ECDSA or RSA", parsed)
}

var errDamaged = errors.New("it is not PEM, or is truncated")

// eachBlock calls visit for every PEM block and ignores text before a block. A truncated block or trailing text is an error, so that a
// partially written file is not mistaken for a shorter one.
func eachBlock(data []byte, visit func(*pem.Block) error) error {
	if len(data) > maxPEM {
		return fmt.Errorf("%d bytes: the limit is %d", len(data), maxPEM)
	}
	blocks := bytes.Count(data, []byte("-----BEGIN "))
	if blocks > maxCertificates {
		return fmt.Errorf("%d blocks: the limit is %d", blocks, maxCertificates)
	}
	seen := 0
	for len(bytes.TrimSpace(data)) > 0 {
		block, rest := pem.Decode(data)
		if block == nil {
			return errDamaged
		}
		if err := visit(block); err != nil {
			return err
		}
		data = rest
		seen++
	}
	if seen != blocks { // Decode skips a block that is damaged
		return errDamaged
	}
	return nil
}

// encodePublicKey encodes a key accepted by validatePublicKey. It returns nil if the key cannot be encoded.
func encodePublicKey(public crypto.PublicKey) []byte {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil
	}
	return pem.EncodeToMemory(&pem.Block{Type: publicBlock, Bytes: der})
}

// encodeCertificate encodes a certificate as PEM.
func encodeCertificate(cert *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: cert.Raw})
}

// splitPEM separates the certificates from the key in a combined file, such as kubelet-client-current.pem.
func splitPEM(data []byte) (certs, key []byte, err error) {
	var certificates, others bytes.Buffer
	err = eachBlock(data, func(block *pem.Block) error {
		into := &others
		if block.Type == certificateBlock {
			into = &certificates
		}
		return pem.Encode(into, block)
	})
	return certificates.Bytes(), others.Bytes(), err
}
