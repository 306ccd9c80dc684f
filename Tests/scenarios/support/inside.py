"""What test_inside.py shares with other scenarios."""



# Gives a node its own /var/lib, whether or not the machine has Docker's folder there.
OWN_VAR_LIB = """
mount -t tmpfs none "$0"; mkdir "$0/swarm"; mount --move /var/lib/swarm "$0/swarm"; mount --move "$0" /var/lib
"""
