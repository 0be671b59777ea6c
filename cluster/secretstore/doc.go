// Package secretstore keeps the secrets of a cluster in the masters' registry.
//
// The leading master has a Store for its term. Agents and services reach it with a Client:
//
//	store := secretstore.New(askRegistrar, secretstore.Protection{File: "/etc/troupe/ssl/ca.key"})
//	info, err := store.Set(ctx, nil, "shop/db", value, "alice")
//	value, err = store.Get(ctx, "shop/db")
//
// Values are encrypted before they become messages, so actors, recordings, the registry and backups never contain them.
// There are two levels of keys (key.go):
//   - One random data key encrypts all values. Operators keep a copy of it next to their backups.
//   - A key that is derived from a file on the masters' hosts wraps the data key, which the registry stores in this form.
//
// New masters with another file can therefore read restored secrets as soon as they are given the data key.
package secretstore
