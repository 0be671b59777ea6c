// Package htpasswd reads files in the format of Apache's htpasswd, and verifies passwords.
package htpasswd

import (
	"crypto/md5"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/bcrypt"
)

const (
	// maxCost limits one verification to about a second.
	maxCost     = 14
	maxPassword = 256
	apr1Prefix  = "$apr1$"
)

// Parse returns the hashes by user. Its errors contain nothing of the content.
func Parse(content []byte) (map[string]string, error) {
	hashes := map[string]string{}
	for n, line := range strings.Split(string(content), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		user, hash, _ := strings.Cut(line, ":")
		hash, _, _ = strings.Cut(hash, ":") // Apache and nginx allow a comment.
		cost, err := bcrypt.Cost([]byte(hash))
		if (err != nil || cost > maxCost) && !strings.HasPrefix(hash, apr1Prefix) {
			return nil, fmt.Errorf("line %d: expected USER:HASH, with MD5 or with bcrypt up to cost %d", n+1, maxCost)
		}
		hashes[user] = hash
	}
	if len(hashes) == 0 {
		return nil, errors.New("it has no users")
	}
	return hashes, nil
}

// Matches reports whether a password has a hash that Parse has returned.
func Matches(hash, password string) bool {
	if len(password) > maxPassword {
		return false
	}
	rest, isMD5 := strings.CutPrefix(hash, apr1Prefix)
	if !isMD5 {
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	salt, want, _ := strings.Cut(rest, "$")
	return subtle.ConstantTimeCompare(apr1(password, salt), []byte(want)) == 1
}

// apr1 is Apache's variant of MD5-crypt, which is the default of htpasswd.
func apr1(password, salt string) (encoded []byte) {
	digest := func(text string) string { sum := md5.Sum([]byte(text)); return string(sum[:]) }
	input := password + apr1Prefix + salt + strings.Repeat(digest(password+salt+password), len(password)/md5.Size+1)[:len(password)]
	for n := len(password); n > 0; n >>= 1 {
		if n&1 == 1 {
			input += "\x00"
		} else {
			input += password[:1]
		}
	}
	sum := digest(input)
	for round := range 1000 {
		first, last := sum, password
		if round%2 == 1 {
			first, last = password, sum
		}
		if round%3 != 0 {
			first += salt
		}
		if round%7 != 0 {
			first += password
		}
		sum = digest(first + last)
	}
	const alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	for _, group := range [][]int{{0, 6, 12}, {1, 7, 13}, {2, 8, 14}, {3, 9, 15}, {4, 10, 5}, {11}} {
		bits := 0
		for _, at := range group {
			bits = bits<<8 | int(sum[at])
		}
		for range len(group) + 1 {
			encoded, bits = append(encoded, alphabet[bits&63]), bits>>6
		}
	}
	return encoded
}
