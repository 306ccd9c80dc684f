"""Release 2 rewrites a column. Both releases work before and after that, but neither does if it is interrupted."""

import os
from urllib.request import urlopen

from django.db import migrations


def gate(*_):
    if "GATE" in os.environ:
        urlopen(f"{os.environ['GATE']}/conversion").close()


class Migration(migrations.Migration):
    atomic = False
    dependencies = [("notes", "0001_initial")]
    operations = [
        migrations.RunSQL("ALTER TABLE notes_note RENAME text TO former"),
        migrations.RunPython(gate),
        migrations.RunSQL("ALTER TABLE notes_note ADD text text; UPDATE notes_note SET text = trim(former)"),
        migrations.RunSQL("ALTER TABLE notes_note DROP former"),
    ]
