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

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/shards"
)

// schema runs on each new connection. In it and in all statements, "app" stands for the name of the program.
//
//go:embed schema.sql
var schema string

// change is the first statement, for two reasons. It locks the caller's lease before any other row, which prevents deadlocks. And it
// is the large one, so a host that freezes while sending it holds no lock. Shards of expired leases are thus free from the next call on.
const change = `
with created as (
	insert into "app".leases select $1, 1, $3, $4, now() where $2::bigint = 1 on conflict do nothing returning owner
), advanced as (
	update "app".leases set version = $2, host = $3, leaving = $4, renewed = now() where owner = $1 and version = $2 - 1 returning owner
), changed as (
	table created union all table advanced
), released as (
	delete from "app".shards where owner = (table changed) and shard not in (select unnest($5::int[]))
), taken as (
	insert into "app".shards
	select shard, owner from changed, (select unnest($5) as shard except select shard from "app".shards) free
	order by shard on conflict do nothing
), writes as (
	select kind, name, data from changed, unnest($6::text[], $7::bytea[], $8::bytea[]) as given (kind, name, data)
), deleted as (
	delete from "app".states where ctid = any (array(
		select (select ctid from "app".states where (kind, name) = (writes.kind, writes.name)) from writes where data is null))
)
insert into "app".states select * from writes where data is not null on conflict (kind, name) do update set data = excluded.data`

// renew usually writes nothing for a call that only reads, which then needs no fsync. A repetition of writes does write, and so waits
// for the replicas, which its canceled attempt may not have done.
const renew = `
update "app".leases set renewed = now()
where owner = $1 and version = $2 and renewed < now() - case when $3 then interval '0' else interval '500 ms' end`

// expire skips a lease that its owner is changing.
const expire = `
with recorded as (insert into "app".settings (shards) values ($3) on conflict do nothing)
delete from "app".leases where owner in (
	select owner from "app".leases where owner <> $1 and renewed < now() - $2::interval for update skip locked)`

const (
	readLeases = `
select owner, version, host, leaving, array(select shard from "app".shards where owner = leases.owner order by shard)
from "app".leases`
	load = `
select (select data from "app".states where (kind, name) = (wanted.kind, wanted.name))
from unnest($1::text[], $2::bytea[]) with ordinality as wanted (kind, name, position) order by position`
)

// Store implements named.Store.
type Store struct {
	pool *pgxpool.Pool
	// inSchema adapts a statement to the program.
	inSchema *strings.Replacer
}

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
	var batch pgx.Batch // Its statements are one transaction, and each sees what was committed before it.
	queue := func(statement string, arguments ...any) *pgx.QueuedQuery {
		return batch.Queue(s.inSchema.Replace(statement), arguments...)
	}
	lease, synced := request.Lease, &shards.Synced{Table: &shards.Table{}}
	kinds, names, data := columns(request.Writes)
	queue(change, lease.Owner, lease.Version, lease.Host, lease.Leaving, lease.Shards, kinds, names, data)
	queue(renew, lease.Owner, lease.Version, len(request.Writes) > 0)
	queue(expire, lease.Owner, named.LeaseTime, request.Shards)
	queue(`select shards from "app".settings`).QueryRow(func(row pgx.Row) error { return row.Scan(&synced.Table.Shards) })
	queue(readLeases).Query(func(rows pgx.Rows) (err error) {
		synced.Table.Leases, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (*shards.Lease, error) {
			l := &shards.Lease{}
			return l, row.Scan(&l.Owner, &l.Version, &l.Host, &l.Leaving, &l.Shards)
		})
		return err
	})
	if len(request.Loads) > 0 {
		kinds, names, _ := columns(request.Loads)
		queue(load, kinds, names).Query(func(rows pgx.Rows) (err error) {
			synced.Loaded, err = pgx.CollectRows(rows, pgx.RowTo[[]byte])
			return err
		})
	}
	if err := s.pool.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, fmt.Errorf("PostgreSQL: %w", err)
	}
	isRequested := func(l *shards.Lease) bool { return l.Owner == lease.Owner && l.Version == lease.Version }
	if !slices.ContainsFunc(synced.Table.Leases, isRequested) {
		return &shards.Synced{Lost: true}, nil
	}
	return synced, nil
}

// columns returns the arrays for unnest. Names are bytes, because a text of PostgreSQL can't contain every character.
func columns(states []*shards.State) (kinds []string, names, data [][]byte) {
	kinds, names, data = make([]string, len(states)), make([][]byte, len(states)), make([][]byte, len(states))
	for i, state := range states {
		kinds[i], names[i] = state.Kind, []byte(state.Name)
		if len(state.Data) > 0 {
			data[i] = state.Data
		}
	}
	return kinds, names, data
}
