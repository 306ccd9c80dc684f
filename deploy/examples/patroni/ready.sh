#!/bin/sh
# Passes on the primary, and on a replica that follows it. Before 4.1, Patroni's /readiness passes on any running server.
streams="EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')"
[ "$(/usr/lib/postgresql/17/bin/psql -Atc "SELECT NOT pg_is_in_recovery() OR $streams")" = t ]
