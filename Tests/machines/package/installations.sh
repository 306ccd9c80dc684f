# Sourced by checks.sh: tests the package alongside other installations.

starts_plain() { # starts_plain: with the image that it needs
    swarmctl image import image.tar box:1 && swarmctl run -d --name plain box:1 sleep 1000000
}
program() { readlink "/proc/$(systemctl show --property MainPID --value "$1")/exe"; } # program UNIT

own_installation() {
    local program=/usr/local/bin/swarmd said before
    phase "make install"
    # The archive has the same files: see files.sh.
    tar -C / -xzf archive.tar.gz
    cp /etc/swarm/swarmd.conf.example /etc/swarm/swarmd.conf
    does "systemd learns of it" source/deploy/package/activate.sh install "" /usr/local
    does "it starts" systemctl enable --now swarmd
    does "a container" starts_plain
    before=$(running)
    does "it is installed again" source/deploy/package/activate.sh install "" /usr/local
    went_on "containers went on"
    phase "the package beside it"
    # apt gives dpkg a terminal, which ends lines with \r, too.
    said=$(apt-get install -y ./second.deb 2>&1 | tr -d '\r')
    says "the package names what is in its way" "while /usr/local/lib/systemd/system/swarmd.service starts $program" "$said"
    does "it is purged" apt-get purge -y swarmd
    same "the other daemon runs" "active $program" "$(systemctl is-active swarmd) $(program swarmd)"
    went_on "and its containers"
    does "its data stay" test -e /var/lib/swarm/images
    does "its settings stay" test -e /etc/swarm/swarmd.conf
    phase "make uninstall"
    does "systemd ends it" source/deploy/package/activate.sh uninstall "" /usr/local
    same "no container runs" "" "$(pgrep -f 'container-init|swarm-network')"
    does "its files are removed" source/deploy/package/install.sh --remove "" /usr/local
    does "systemd forgets it" source/deploy/package/activate.sh forget "" /usr/local
    same "nothing is left but data and settings" "/etc/swarm/swarmd.conf /etc/swarm/swarmd.conf.example" \
        "$(find /usr/local /etc -name '*swarm*' ! -type d | sort | tr '\n' ' ' | sed 's/ $//')"
}

# A unit written as in the manual of 0.1.0, which had no package.
own_unit() {
    local before said
    phase "a unit of one's own"
    tar -C / -xzf archive.tar.gz usr/local/bin
    printf '%s\n' "[Unit]" "Wants=network-online.target" "After=network-online.target" "[Service]" "ExecStart=/usr/local/bin/swarmd" \
        "Restart=always" "RestartSec=1" "Delegate=yes" "KillMode=process" "[Install]" "WantedBy=multi-user.target" \
        >/etc/systemd/system/swarmd.service
    does "its daemon starts" systemctl enable --now swarmd
    comes_true "and answers" 60 api /_ping
    swarmctl rm -f plain >/dev/null 2>&1
    does "a container" starts_plain
    before=$(process plain)
    said=$(apt-get install -y ./second.deb 2>&1 | tr -d '\r')
    says "the package names what is in its way" "while /etc/systemd/system/swarmd.service starts /usr/local/bin/swarmd" "$said"
    same "that one goes on" /usr/local/bin/swarmd "$(program swarmd)"
    # Run the commands that the package printed.
    does "the package takes over" bash -e -c "$(echo "$said" | grep '^    ')"
    same "its daemon runs" "active enabled /usr/bin/swarmd" "$(systemctl is-active swarmd) $(systemctl is-enabled swarmd) $(program swarmd)"
    same "containers went on" "$before" "$(process plain)"
}
