package registrar

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// The registrar only stores the state of the alerter. The master's actor doesn't get it.

// prefixAlert ends with the number of the format.
const prefixAlert = "alert-1/" // <key of the alerter>: alerts.Record

func setAlertEntries(o *overlay, op *local.SetAlertEntries) bool {
	for _, key := range op.Delete {
		remove(o, prefixAlert+key)
	}
	for _, entry := range op.Put {
		o.put(prefixAlert+entry.Key, entry.Value)
	}
	return true
}

func (r *Registrar) listAlertEntries(ctx actors.Context) {
	if refusal := r.readRefusal(ctx.Sender()); refusal != "" {
		ctx.Reply(&local.EntriesFetched{Error: refusal})
		return
	}
	var entries []*local.Entry
	for key, value := range r.entries { // any order: they are sorted below
		if key, found := strings.CutPrefix(key, prefixAlert); found {
			entries = append(entries, &local.Entry{Key: key, Value: value})
		}
	}
	slices.SortFunc(entries, func(a, b *local.Entry) int { return strings.Compare(a.Key, b.Key) })
	ctx.Reply(&local.EntriesFetched{Entries: entries})
}
