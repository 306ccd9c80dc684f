#!/bin/sh
# shop.sh PROGRAMS SHOP FOLDER: the trial of teams.py for Tests/scripts/shop.sh, which prepares the arguments.
exec Tests/scripts/inside.sh Tests/teams/teams.py "$1" --shop "$2" --folder "$3"
