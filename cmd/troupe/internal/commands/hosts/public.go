package hosts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
)

// This file gives the hosts their addresses behind 1:1 NAT, for the logins that `troupe invite --client` prints there.

// natAddress returns the public address at which ssh reaches a machine, unless an interface of the machine has it.
func (m *machine) natAddress(ctx context.Context) string {
	return cmp.Or(where(m.dialedAddresses(ctx), func(address string) bool { return !slices.Contains(m.addresses, address) })...)
}

const writePublicAddresses = `
printf '%s\n' "$content" > "$file.new"
sync "$file.new"
mv "$file.new" "$file"`

// publishAddresses adds the public addresses of the connected hosts to those that the inviter knows. It writes the result to all hosts,
// because each of them can get a master.
func (a *addition) publishAddresses(ctx context.Context) error {
	values := remote.Values{"file": clienttoken.PublicAddressesFile}
	stored, err := a.inviter.machine.Run(ctx, `[ ! -e "$file" ] || cat "$file"`, values)
	if err != nil {
		return fmt.Errorf("read the public addresses on %w", err)
	}
	known, _ := clienttoken.ParsePublicAddresses(stored) // A damaged file is replaced.
	public, uses := clienttoken.PublicAddresses{}, map[string]int{}
	for _, h := range a.hosts {
		public[h.address] = known[h.address]
		if h.machine != nil {
			if address := h.machine.natAddress(ctx); address != "" {
				public[h.address] = address
			}
		}
		uses[public[h.address]]++
	}
	// Hosts that share an address have only forwarded ports.
	maps.DeleteFunc(public, func(own, address string) bool { return address == "" || address == own || uses[address] > 1 })
	if len(public) == 0 && stored == "" {
		return nil
	}
	values["content"] = public.String()
	for _, h := range a.hosts {
		err := a.connect(ctx, h)
		if err == nil {
			_, err = h.machine.Change(ctx, writePublicAddresses, values)
		}
		if err != nil && !maps.Equal(public, known) {
			fmt.Fprintf(a.notes, "warning: logins that %s prints lack the new public addresses until you repeat this command: %v\n", h, err)
		}
	}
	return ctx.Err()
}
