# shellcheck shell=bash
# Sourced by checks.sh: a plain reboot keeps the order of depends_on.

has_events() { [ "$(wc -l </srv/order)" -ge "$1" ]; }
events() { sed -n "$1p" /srv/order | xargs; } # events FIRST,LAST

before_reboot() {
    phase "an application and its database"
    does "the package is installed" apt-get install -y ./first.deb
    does "init" swarmctl init
    does "an image" swarmctl image import image.tar box:1
    does "a stack" swarmctl stack deploy --resolve-image never -c order.yml s
    comes_true "both run" 60 has_events 2
    reboot
}

after_reboot() {
    phase "after the reboot"
    same "the application has stopped before its database" "app-saves db-stops" "$(events 3,4)"
    comes_true "both run again" 300 has_events 6
    same "the application has started after its database" "db-starts app-loads" "$(events '5,$')"
}
