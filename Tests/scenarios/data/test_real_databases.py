"""Defaults and rollbacks do no harm to real databases. These are some cells of the table in Tests/peers/databases."""

from peers.databases import rows
from peers.databases.cell import Cell, cell
from peers.databases.columns import DJANGO, MARIADB, POSTGRES, REDIS


class RealDatabases(Cell):
    at_once, budget_seconds = 7, 150

    test_redis_survives_an_upgrade_beside_a_typo = cell(rows.upgrade, REDIS, has_edition=True)
    test_mariadb_finishes_its_set_up_beside_a_typo = cell(rows.first_deployment, MARIADB, has_edition=True)
    test_postgres_keeps_its_upgrade_while_a_neighbour_goes_back = cell(rows.upgrade, POSTGRES, has_edition=False)
    test_postgres_goes_back_from_an_image_that_refuses = cell(rows.refused_upgrade, POSTGRES, has_edition=False)
    test_replicas_keep_their_data_when_the_line_is_added = cell(rows.anonymous_volumes, REDIS, has_edition=False)
    test_django_and_postgres_return_after_a_stop = cell(rows.stop, DJANGO, has_edition=True)
    test_first_migration_finds_postgres = cell(rows.migration_hook, DJANGO, has_edition=True)
