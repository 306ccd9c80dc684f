"""What test_api_versions.py shares with other scenarios."""


from harness import ROOT

DOCKER_29 = ROOT / ".build/docker-29/bin/docker"
