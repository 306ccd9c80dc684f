"""The whole table. Each class is a row, and each test's name a column. To run a row, a column or a cell:

Tests/scenarios/run.py .build/release --folder Tests/peers/databases Upgrade
Tests/scenarios/run.py .build/release --folder Tests/peers/databases test_redis_with_edition
Tests/scenarios/run.py .build/release --folder Tests/peers/databases Upgrade.test_redis_with_edition
"""

from collections.abc import Callable

from peers.databases import rows
from peers.databases.cell import Cell, cell
from peers.databases.columns import ALL, DATABASES, DJANGO, POSTGRES, Software


class Row(Cell):
    at_once, budget_seconds = 8, 200

    def __init_subclass__(cls, row: Callable[[Cell], None], columns: tuple[Software, ...] = ALL) -> None:
        super().__init_subclass__()
        for software in columns:
            setattr(cls, f"test_{software.name}_with_edition", cell(row, software, has_edition=True))
            setattr(cls, f"test_{software.name}_without_edition", cell(row, software, has_edition=False))


class FirstDeployment(Row, row=rows.first_deployment):
    pass


class Upgrade(Row, row=rows.upgrade):
    pass


class LongUpgrade(Row, row=rows.long_upgrade):
    pass


class Timeout(Row, row=rows.timeout):
    pass


class RefusedUpgrade(Row, row=rows.refused_upgrade, columns=(POSTGRES,)):
    pass


class Stop(Row, row=rows.stop):
    pass


class Reboot(Row, row=rows.reboot):
    at_once = 1


class EditionLine(Row, row=rows.edition_line):
    pass


class AnonymousVolumes(Row, row=rows.anonymous_volumes, columns=DATABASES):
    pass


class MigrationHook(Row, row=rows.migration_hook, columns=(DJANGO,)):
    pass


class MigrationService(Row, row=rows.migration_service, columns=(DJANGO,)):
    pass
