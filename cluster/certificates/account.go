package certificates

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/mholt/acmez/v3/acme"

	"github.com/troupe-project/troupe/cluster/secretstore"
)

var errAccountReplaced = errors.New("the ACME account was deactivated, and has been replaced")

// replacementSecret names the key that replaces accountSecret at this ACME server. The accounts of the first key at other
// servers remain valid.
func (a *Adapter) replacementSecret() string {
	return fmt.Sprintf("%s-%.8x", accountSecret, sha256.Sum256([]byte(a.Directory)))
}

// accountKey returns the key of the account and its thumbprint; nothing until they are loaded.
func (a *Adapter) accountKey() (*ecdsa.PrivateKey, string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.key, a.thumbprint
}

// loadKey reads or creates the key of the account. It doesn't contact the ACME server.
func (a *Adapter) loadKey(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.key != nil {
		return nil
	}
	for _, name := range []string{a.replacementSecret(), accountSecret} {
		if content, err := a.Store.Get(ctx, name); err == nil {
			return a.useKey(content)
		} else if !errors.Is(err, secretstore.ErrNotFound) {
			return err
		}
	}
	return a.createKey(ctx, accountSecret)
}

// createKey stores a new key and uses it. The caller holds mu.
func (a *Adapter) createKey(ctx context.Context, name string) error {
	content, err := newKey()
	if err == nil {
		err = a.Store.Set(ctx, name, content)
	}
	if err != nil {
		return err
	}
	return a.useKey(content)
}

func (a *Adapter) useKey(content []byte) error {
	key, err := parseKey(content)
	if err != nil {
		return err
	}
	thumbprint, err := (&acme.Account{PrivateKey: key}).Thumbprint()
	if err == nil {
		a.key, a.thumbprint = key, thumbprint
	}
	return err
}

// findAccount returns the account for an order, and creates one if the ACME server has none. It asks before each order,
// because the account may have been removed or deactivated. distributed is the thumbprint that the balancers have.
func (a *Adapter) findAccount(ctx context.Context, client *acme.Client, distributed string) (acme.Account, error) {
	a.registering.Lock()
	defer a.registering.Unlock()
	key, thumbprint := a.accountKey()
	if distributed != "" && distributed != thumbprint {
		return acme.Account{}, errAccountReplaced
	}
	account, err := client.GetAccount(ctx, acme.Account{PrivateKey: key})
	switch {
	case problemOf(err) == acme.ProblemTypeAccountDoesNotExist, problemOf(err) == acme.ProblemTypeExternalAccountRequired:
		account, err = a.register(ctx, client, key)
	case problemOf(err) == acme.ProblemTypeUnauthorized, account.Status == acme.StatusDeactivated, account.Status == acme.StatusRevoked:
		if !a.keyIsNew { // Otherwise, the server refuses every key.
			return account, a.replaceKey(ctx)
		}
	case err == nil:
		a.updateContact(ctx, client, account)
	}
	if problem, is := errors.AsType[acme.Problem](err); is {
		reason := "the ACME server refuses the account: " + problem.Detail
		if problem.Type == acme.ProblemTypeExternalAccountRequired {
			reason += "; set Marathon's flags --acme_eab_key_id and --acme_eab_key_file"
		}
		return account, &temporaryError{reason: reason}
	}
	a.keyIsNew = a.keyIsNew && (err != nil || account.Status != acme.StatusValid)
	return account, err
}

// register creates an account, which accepts the terms of service.
func (a *Adapter) register(ctx context.Context, client *acme.Client, key *ecdsa.PrivateKey) (acme.Account, error) {
	account := acme.Account{PrivateKey: key, TermsOfServiceAgreed: true, Contact: a.contact()}
	if a.BindingID != "" {
		if err := account.SetExternalAccountBinding(ctx, client, acme.EAB{KeyID: a.BindingID, MACKey: a.BindingKey}); err != nil {
			return account, err
		}
	}
	account, err := client.NewAccount(ctx, account)
	if err == nil {
		a.contactSent = true
		a.Log.Info().Str("account", account.Location).Msg("ACME account created")
	}
	return account, err
}

// replaceKey returns errAccountReplaced if it succeeds. A server never accepts the key of a deactivated account again.
func (a *Adapter) replaceKey(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.createKey(ctx, a.replacementSecret()); err != nil {
		return fmt.Errorf("replace the deactivated ACME account: %w", err)
	}
	a.keyIsNew = true
	return errAccountReplaced
}

func (a *Adapter) contact() []string {
	if a.Email == "" {
		return nil
	}
	return []string{"mailto:" + a.Email}
}

// updateContact gives an existing account the configured address, once per term. A failure doesn't prevent orders.
func (a *Adapter) updateContact(ctx context.Context, client *acme.Client, account acme.Account) {
	if a.contactSent || a.Email == "" || slices.Equal(account.Contact, a.contact()) {
		return
	}
	a.contactSent = true // Some servers accept the address, but don't store it.
	if _, err := client.UpdateAccount(ctx, acme.Account{PrivateKey: account.PrivateKey, Location: account.Location, Contact: a.contact()}); err != nil {
		a.Log.Warn().Err(err).Msg("failed to change the contact address of the ACME account")
	}
}
