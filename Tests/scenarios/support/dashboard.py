"""What test_dashboard.py shares with other scenarios."""


from harness import ROOT

SCRIPTS = ROOT / "Tests/scenarios/dashboard"
BROWSER = SCRIPTS.parents[1] / "harness/browser.py"
PICTURES = SCRIPTS.parents[2] / ".build/screenshots"
