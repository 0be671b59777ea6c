package secretstore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
)

// Key is a key for AES-256-GCM.
type Key [32]byte

func newKey() *Key {
	key := &Key{}
	rand.Read(key[:]) // It never fails.
	return key
}

// derive returns an independent key for a purpose.
func derive(material []byte, purpose string) *Key {
	derived, err := hkdf.Key(sha256.New, material, nil, purpose, len(Key{}))
	if err != nil {
		panic(err) // The length is valid.
	}
	return (*Key)(derived)
}

// ID identifies the key without revealing it.
func (k *Key) ID() string { return hex.EncodeToString(derive(k[:], "troupe key ID")[:8]) }

func (k *Key) cipher() cipher.AEAD {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		panic(err) // The length is valid.
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // The block is one of AES.
	}
	return aead
}

// seal encrypts a value. It can only be opened with the same name, so the value of one secret can't stand in for another.
func (k *Key) seal(name string, value []byte) []byte {
	return k.cipher().Seal(nil, nil, value, []byte(name))
}

func (k *Key) open(name string, sealed []byte) ([]byte, error) {
	return k.cipher().Open(nil, nil, sealed, []byte(name))
}

// The file of an exported data key is a PEM block. Its type contains the number of the format.
const keyBlock = "TROUPE DATA KEY 1"

// Marshal returns the content of the file that `troupe secret export-key` writes.
func (k *Key) Marshal() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: keyBlock, Headers: map[string]string{"ID": k.ID()}, Bytes: k[:]})
}

// ParseKey parses the result of Marshal.
func ParseKey(content []byte) (*Key, error) {
	block, _ := pem.Decode(content)
	if block == nil || block.Type != keyBlock || len(block.Bytes) != len(Key{}) {
		return nil, errors.New("not a data key; expected a file from `troupe secret export-key`")
	}
	key := (*Key)(block.Bytes)
	if key.ID() != block.Headers["ID"] {
		return nil, errors.New("the data key is damaged: it doesn't match its ID")
	}
	return key, nil
}

// Protection names the files from which a master derives the keys that wrap the data key.
type Protection struct {
	// File is the same on all masters; empty: they have none, and can't store new secrets.
	File string
	// Create creates File if it is missing; optional.
	Create func() error
	// Former are files that may have wrapped the data key before File did. They can be missing.
	Former []string
	// Transient means that the registry is in memory, so the data key needs no file.
	Transient bool
}

// Files returns the paths of all files.
func (p Protection) Files() []string {
	return slices.DeleteFunc(slices.Concat([]string{p.File}, p.Former), func(path string) bool { return path == "" })
}

// shortestKeyFile is the size of 24 random bytes in base64.
const shortestKeyFile = 32

// CheckKeyFile returns an error unless a file can protect the data key.
func CheckKeyFile(path string) error {
	_, err := wrappingKey(path)
	return err
}

// wrappingKey derives a key from a file with random data or a private key. The layout of the text doesn't matter.
func wrappingKey(path string) (*Key, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	content = bytes.TrimSpace(content)
	if block, _ := pem.Decode(content); block != nil {
		content = block.Bytes
	}
	if len(content) < shortestKeyFile {
		return nil, fmt.Errorf("%s has %d bytes; expected at least %d random ones, as from `openssl rand -base64 32`", path, len(content), shortestKeyFile)
	}
	return derive(content, "troupe wrapping key"), nil
}

// keptWrappings limits the copies of the data key. Several are needed while the masters get a new file one by one.
const keptWrappings = 8

// wrap returns the stored form of the data key with an additional copy that File protects. stored is nil for a new key.
func (p Protection) wrap(key *Key, stored *local.DataKey) (*local.DataKey, error) {
	next := &local.DataKey{Id: key.ID(), Exported: stored.GetExported()}
	if p.Transient {
		return next, nil
	}
	if p.File == "" {
		return nil, errNoSharedKey
	}
	wrapping, err := wrappingKey(p.File)
	if errors.Is(err, fs.ErrNotExist) && p.Create != nil {
		if err = p.Create(); err == nil {
			wrapping, err = wrappingKey(p.File)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the master can't read its key for secrets: %w", err)
	}
	earlier := stored.GetWrapped()
	next.Wrapped = append(slices.Clone(earlier[max(0, len(earlier)+1-keptWrappings):]), wrapping.seal(next.Id, key[:]))
	return next, nil
}

// Unwrap returns the data key, and the first of the files that unwraps it. The error lists the reasons for all files.
func Unwrap(stored *local.DataKey, files []string) (key *Key, file string, err error) {
	reasons := []error{fmt.Errorf("no file unwraps the data key %s", stored.GetId())}
	for _, file := range files {
		wrapping, err := wrappingKey(file)
		if err != nil {
			reasons = append(reasons, err)
			continue
		}
		for _, wrapped := range stored.GetWrapped() {
			if plain, err := wrapping.open(stored.Id, wrapped); err == nil && len(plain) == len(Key{}) {
				return (*Key)(plain), file, nil
			}
		}
		reasons = append(reasons, fmt.Errorf("%s contains another key", file))
	}
	return nil, "", errors.Join(reasons...)
}

var errNoSharedKey = errors.New("the masters share no key for secrets; start all of them with --secrets_key=FILE, with the same random content")
