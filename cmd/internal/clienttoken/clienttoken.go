// Package clienttoken encodes what a client needs to access a cluster as one word, which survives any shell.
package clienttoken

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
)

// Token contains the contents of two files.
type Token struct {
	// Credential is one line with a principal and its secret.
	Credential []byte
	// Authority is the certificate of the cluster's authority, in PEM.
	Authority []byte
}

// prefix identifies the format: the credential, the certificate in DER and a CRC-32 of both, in base64.
const prefix = "client1."

// Encode returns the text of the token.
func (t Token) Encode() (string, error) {
	block, _ := pem.Decode(t.Authority)
	if block == nil {
		return "", errors.New("the certificate of the cluster's authority is not in PEM")
	}
	content := slices.Concat(bytes.TrimSpace(t.Credential), []byte("\n"), block.Bytes)
	return prefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(content))), nil
}

// Parse reads the text of a token. It ignores white space, which terminals and mail programs insert into long lines.
func Parse(text string) (Token, error) {
	encoded, found := strings.CutPrefix(strings.Join(strings.Fields(text), ""), prefix)
	if !found {
		return Token{}, errors.New("not a token for clients of this version; `troupe invite --client=NAME` prints one")
	}
	content, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(content) - crc32.Size
	if err != nil || end < 0 || binary.BigEndian.Uint32(content[end:]) != crc32.ChecksumIEEE(content[:end]) {
		return Token{}, errors.New("the token is incomplete or has a typing error; copy the whole line again")
	}
	credential, certificate, _ := bytes.Cut(content[:end], []byte("\n"))
	if _, err := x509.ParseCertificate(certificate); err != nil {
		return Token{}, errors.New("the token contains no valid certificate")
	}
	return Token{
		Credential: slices.Concat(credential, []byte("\n")),
		Authority:  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
	}, nil
}
