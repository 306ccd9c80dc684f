"""What test_pushes.py shares with other scenarios."""



# Stands in for ssh and sshd. It gets a host and the command.
SSH = """#!/bin/sh
exec {enter} env SSH_ORIGINAL_COMMAND="$2" {swarmctl} system ssh-command {fingerprint}
"""
