-- A schema of format 1, which all later versions must open.
create schema sample;
create table sample.settings (format int primary key default 1, shards int not null);
create table sample.leases (
	owner text collate "C" primary key, version bigint not null, worker text not null, leaving bool not null,
	shards int[], renewed timestamptz not null
);
create table sample.states (kind text collate "C", name bytea, data bytea not null, primary key (kind, name));
insert into sample.settings values (1, 16);
insert into sample.leases values ('a', 7, 'worker-a', false, '{3}', '2027-01-01');
insert into sample.states values ('cart', 'ann', 'tea');
