create table public.writes (id text);

-- The rest works around a defect of PAF 2.3.0, which README.md describes. The agent
-- calls this function to elect a primary, and now finds a version that is right after a restart too.
create function public.pg_last_wal_receive_lsn() returns pg_lsn language sql
    as 'select greatest(pg_catalog.pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())';
alter database postgres set search_path = public, pg_catalog;
