// Package postgres stores the leases and states of named actors in PostgreSQL.
//
//	store, err := postgres.Open(os.Getenv("DATABASE_URL"), "carts")
//
// Each Sync is one transaction and one round trip, however many actors it writes. It needs neither a master nor the scheduler. Confirmed
// changes survive a failover of the database only with synchronous replication.
package postgres

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/shards"
)

// schema runs on each new connection. In it and in all statements, "app" stands for the name of the program.
//
//go:embed schema.sql
var schema string

// The statements of a transaction, in their order.
const (
	create = `insert into "app".leases values ($1, 0, '', false, '{}', now()) on conflict do nothing`

	// change or renew locks the caller's lease before any other row, which prevents deadlocks. change is the large statement, so a worker
	// that freezes while sending it holds no lock yet. It sets the shards to null if assign must compute them.
	change = `
with changed as (
	update "app".leases set version = $2, worker = $3, leaving = $4, renewed = now(), shards = case when $8 then shards end
	where owner = $1 and version = $2::bigint - 1 returning 1
)
insert into "app".states select given.* from changed, unnest($5::text[], $6::bytea[], $7::bytea[]) as given
on conflict (kind, name) do update set data = excluded.data`

	deleteEmpty = `
delete from "app".states where data = '' and ctid = any (array(
	select (select ctid from "app".states where (kind, name) = (given.kind, given.name))
	from unnest($1::text[], $2::bytea[]) as given (kind, name)))`

	// renew usually writes nothing for a call that only reads, which then needs no fsync. A repetition of writes does write, and so waits
	// for the replicas, which its canceled attempt may not have done.
	renew = `
update "app".leases set renewed = now()
where owner = $1 and version = $2 and renewed < now() - case when $3 then interval '0' else interval '500 ms' end`

	// expire skips a lease that its owner is changing.
	expire = `
with recorded as (insert into "app".settings (shards) values ($3) on conflict do nothing)
delete from "app".leases where owner in (
	select owner from "app".leases where owner <> $1 and renewed < now() - $2::interval for update skip locked)`

	// One worker at a time runs assign.
	lockShards = `select from "app".settings for update`
	assign     = `
update "app".leases set shards = array(select unnest($2::int[]) except select unnest(shards) from "app".leases where owner <> $1 order by 1)
where owner = $1 and shards is null`

	readTable = `select settings.shards, owner, version, worker, leaving, leases.shards from "app".settings, "app".leases`
	load      = `
select (select data from "app".states where (kind, name) = (given.kind, given.name))
from unnest($1::text[], $2::bytea[]) with ordinality as given (kind, name, position) order by position`
)

// upkeepInterval is how often a busy worker looks for expired leases and reads the table. Each statement costs about as much as ten writes.
const upkeepInterval = 100 * time.Millisecond

// Store implements named.Store.
type Store struct {
	pool *pgxpool.Pool
	// inSchema adapts a statement to the program.
	inSchema *strings.Replacer
	// change is the adapted text of the most frequent statement.
	change string
	// previous is nil during a call and after a failed one, so that a repetition omits no statement.
	previous atomic.Pointer[outcome]
}

// outcome is the lease and the table after a successful call, and the time of the last upkeep. A version of a lease never changes.
type outcome struct {
	lease  *shards.Lease
	table  *shards.Table
	upkeep time.Time
}

// keepsShards reports whether a request follows the outcome, which can be nil, and neither takes nor releases a shard.
func (o *outcome) keepsShards(wanted *shards.Lease) bool {
	return o != nil && o.lease.Owner == wanted.Owner && wanted.Version-o.lease.Version <= 1 && slices.Equal(o.lease.Shards, wanted.Shards)
}

// needsNoUpkeep reports whether a request renews the lease by its writes, soon after an upkeep.
func (o *outcome) needsNoUpkeep(request *shards.Sync) bool {
	return len(request.Writes) > 0 && o.keepsShards(request.Lease) && time.Since(o.upkeep) < upkeepInterval
}

func isEmpty(state *shards.State) bool { return len(state.Data) == 0 }

var validName = pattern.Of(`^[a-z0-9_-]{1,63}$`)

// Open returns the store in a schema of the database at url, which is a URL or a list of keywords as for psql. The PG* environment
// variables fill in what it omits. Each program needs its own schema. The first Sync connects, and creates the schema and its tables.
func Open(url, schemaName string) (*Store, error) {
	if !validName().MatchString(schemaName) {
		return nil, fmt.Errorf("invalid schema %q: expected up to 63 lowercase letters, digits, - and _", schemaName)
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("the address of PostgreSQL: %w", err)
	}
	if config.ConnConfig.ConnectTimeout == 0 { // An attempt keeps its place in the pool after its caller has given up.
		config.ConnConfig.ConnectTimeout = named.LeaseTime / 2
	}
	s := &Store{inSchema: strings.NewReplacer(`"app"`, `"`+schemaName+`"`)}
	s.change = s.inSchema.Replace(change)
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(ctx, named.LeaseTime/2)
		defer cancel()
		_, err := conn.Exec(ctx, s.inSchema.Replace(schema))
		return err
	}
	s.pool, err = pgxpool.NewWithConfig(context.Background(), config)
	return s, err
}

// Close closes the connections.
func (s *Store) Close() error {
	s.pool.Close()
	return nil
}

// Sync implements named.Store.
func (s *Store) Sync(ctx context.Context, request *shards.Sync) (*shards.Synced, error) {
	previous := s.previous.Swap(nil)
	if previous.needsNoUpkeep(request) && len(request.Loads) == 0 && !slices.ContainsFunc(request.Writes, isEmpty) {
		if synced, err := s.write(ctx, request, previous); synced != nil || err != nil {
			return synced, err
		}
		previous = nil
	}
	var batch pgx.Batch // Its statements are one transaction, and each sees what was committed before it.
	upkeep := s.queueChanges(&batch, request, previous)
	synced := &shards.Synced{Table: &shards.Table{}}
	s.queue(&batch, readTable).Query(func(rows pgx.Rows) (err error) {
		synced.Table.Leases, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (*shards.Lease, error) {
			l := &shards.Lease{}
			return l, row.Scan(&synced.Table.Shards, &l.Owner, &l.Version, &l.Worker, &l.Leaving, &l.Shards)
		})
		return err
	})
	if len(request.Loads) > 0 {
		kinds, names, _ := columns(request.Loads)
		s.queue(&batch, load, kinds, names).Query(func(rows pgx.Rows) (err error) {
			synced.Loaded, err = pgx.CollectRows(rows, pgx.RowTo[[]byte])
			return err
		})
	}
	if err := s.pool.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, fmt.Errorf("PostgreSQL: %w", err)
	}
	for _, lease := range synced.Table.Leases {
		if lease.Owner == request.Lease.Owner && lease.Version == request.Lease.Version {
			s.previous.Store(&outcome{lease, synced.Table, upkeep})
			return synced, nil
		}
	}
	return &shards.Synced{Lost: true}, nil
}

// write runs only the statement change, whose rows show that the lease had the previous version. It returns nil if it has changed nothing.
func (s *Store) write(ctx context.Context, request *shards.Sync, previous *outcome) (*shards.Synced, error) {
	lease := request.Lease
	kinds, names, data := columns(request.Writes)
	tag, err := s.pool.Exec(ctx, s.change, lease.Owner, lease.Version, lease.Worker, lease.Leaving, kinds, names, data, true)
	if err != nil {
		return nil, fmt.Errorf("PostgreSQL: %w", err)
	}
	if tag.RowsAffected() == 0 {
		return nil, nil
	}
	table := &shards.Table{Shards: previous.table.Shards, Leases: slices.Clone(previous.table.Leases)}
	table.Leases[slices.Index(table.Leases, previous.lease)] = lease
	s.previous.Store(&outcome{lease, table, previous.upkeep})
	return &shards.Synced{Table: table}, nil
}

// queueChanges adds the statements that write, and returns the time of the last upkeep.
func (s *Store) queueChanges(batch *pgx.Batch, request *shards.Sync, previous *outcome) (upkeep time.Time) {
	lease, keepsShards := request.Lease, previous.keepsShards(request.Lease)
	if lease.Version == 1 {
		s.queue(batch, create, lease.Owner)
	}
	kinds, names, data := columns(request.Writes)
	batch.Queue(s.change, lease.Owner, lease.Version, lease.Worker, lease.Leaving, kinds, names, data, keepsShards)
	if slices.ContainsFunc(request.Writes, isEmpty) {
		s.queue(batch, deleteEmpty, kinds, names)
	}
	if previous.needsNoUpkeep(request) {
		return previous.upkeep
	}
	s.queue(batch, renew, lease.Owner, lease.Version, len(request.Writes) > 0)
	s.queue(batch, expire, lease.Owner, named.LeaseTime, request.Shards)
	if !keepsShards {
		s.queue(batch, lockShards)
		s.queue(batch, assign, lease.Owner, lease.Shards)
	}
	return time.Now()
}

func (s *Store) queue(batch *pgx.Batch, statement string, arguments ...any) *pgx.QueuedQuery {
	return batch.Queue(s.inSchema.Replace(statement), arguments...)
}

// columns returns the arrays for unnest, in types that pgx encodes without reflection. Names are bytes, because a text of PostgreSQL
// can't contain every character.
func columns(states []*shards.State) (kinds pgtype.FlatArray[string], names, data pgtype.FlatArray[[]byte]) {
	kinds, names, data = make([]string, len(states)), make([][]byte, len(states)), make([][]byte, len(states))
	for i, state := range states {
		if kinds[i], names[i], data[i] = state.Kind, []byte(state.Name), state.Data; state.Data == nil {
			data[i] = []byte{} // not NULL
		}
	}
	return kinds, names, data
}
