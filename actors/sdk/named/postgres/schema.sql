set default_transaction_isolation = 'read committed';
set plan_cache_mode = force_generic_plan;
set jit = off;
-- End the transaction of a worker that has become unreachable, before its lease expires.
set tcp_keepalives_idle = 3;
set tcp_keepalives_interval = 1;
set tcp_user_timeout = 6000;
commit; -- The block below needs that isolation level.

do $$ begin
	perform pg_advisory_xact_lock(hashtext('"app"'));
	if not exists (select from pg_tables where '"' || schemaname || '"' = '"app"' and tablename = 'settings') then
		if to_regnamespace('"app"') is null then
			create schema "app";
		end if;
		create table "app".settings (format int primary key default 1, shards int not null);
		create table "app".leases (
			owner text collate "C" primary key, version bigint not null, worker text not null, leaving bool not null,
			shards int[], renewed timestamptz not null
		);
		create table "app".states (kind text collate "C", name bytea, data bytea not null, primary key (kind, name)) with (fillfactor = 80);
	elsif exists (select from "app".settings where format <> 1) then
		raise 'the schema "app" has the format of a later version of Troupe; upgrade this program';
	end if;
end $$
