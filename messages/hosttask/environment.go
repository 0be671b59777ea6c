package hosttask

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
)

// A person's environment often contains passwords. A service encrypts it before any actor gets it, and the agent decrypts it at the
// launch. The masters store one secret for all environments, and give an agent only the key of its task's submitter.

const (
	// KeySecret is the name of that secret.
	KeySecret = ".environments/key"
	// SealedVariable contains the result of Seal. The agent replaces it by the variables in it.
	SealedVariable = "TROUPE_SEALED_ENVIRONMENT"

	sealedFormat = "1:"
)

// Key derives the key of a submitter from the value of KeySecret.
func Key(secret []byte, submitter string) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(submitter))
	return mac.Sum(nil)
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seal encrypts variables. The result is random, so actors must not call it.
func Seal(key []byte, variables map[string]string) (string, error) {
	aead, err := newCipher(key)
	if err != nil {
		return "", err
	}
	plain, err := json.Marshal(variables)
	return sealedFormat + base64.StdEncoding.EncodeToString(aead.Seal(nil, nil, plain, nil)), err
}

// Open decrypts the result of Seal.
func Open(key []byte, sealed string) (variables map[string]string, err error) {
	encoded, isKnown := strings.CutPrefix(sealed, sealedFormat)
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !isKnown {
		return nil, errors.New("the encrypted environment has an unknown format")
	}
	aead, err := newCipher(key)
	if err != nil {
		return nil, err
	}
	if data, err = aead.Open(nil, nil, data, nil); err != nil {
		return nil, errors.New("the environment was encrypted with a key that the masters no longer have; submit the job again")
	}
	err = json.Unmarshal(data, &variables)
	return variables, err
}

// ScriptVariable never reaches a process, so it can exceed the size that Linux allows. The agent writes its value to the executable
// file ScriptFile in the sandbox.
const ScriptVariable, ScriptFile = "TROUPE_SCRIPT_FILE", "script"
