"""Types the recipes for recovery as the documents have them. a.example, b.example and c.example are the nodes of a Site."""
import os

from harness import BIN, ROOT, documents
from harness.process import run
from harness.wait import until

SECTIONS = {heading: documents.prompted(lines) for page in ("manual.md", "troubleshooting.md")
            for heading, lines in documents.sections((ROOT / "docs" / page).read_text()).items()}
# These commands work only after their fault, so deploy/test_manual.py leaves them to test_recipes.py.
AFTER_A_FAULT = ("Replace two machines", "Give up a broker", "Force an election", "Records were set aside", "Consumers stop at an offset",
                 "A node has started without its disk", "Copy the metadata from the other controllers")

# Stands in for the machines. The test carries out the calls of systemctl after each line.
SHELL = r"""
ssh() (
    node=$(tr abc 123 <<< "${1:0:1}") && shift && line=$*
    line=${line//\/var\/lib\/weir/$SITE/$node/data}
    eval "${line//\/etc\/weir/$SITE/$node}"
)
sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
systemctl() { echo "$node $1" >> "$SITE/systemctl"; }
mount() { mv "$1" "$SITE/$node/covered" && mv "$SITE/$node/unmounted" "$1"; }
apt-get() { :; }
chown() { :; }
"""


def type_line(site, where, command):
    """Returns what the command prints."""
    calls, desk = site.dir / "systemctl", site.dir / "desk"
    desk.mkdir(exist_ok=True)
    calls.write_text("")
    if where == "desk" and command.startswith("weir "):
        until("no node is starting", lambda: all(node.is_ready() for node in site.nodes if node.alive()))
    env = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "SITE": site.dir, "WEIR_BOOTSTRAP_SERVERS": site.bootstrap}
    script = SHELL + ('eval "$1"' if where == "desk" else 'ssh "$0" "$1"')
    done = run("bash", "-o", "pipefail", "-ec", script, where, command, cwd=desk, env=env, code=None if command == "weir status" else 0)
    for node_id, verb in map(str.split, calls.read_text().splitlines()):
        node = site.node(int(node_id))
        if verb in ("stop", "restart") and node.alive():
            node.stop()
        if verb in ("start", "restart", "enable") and not node.alive():
            node.settings = node.config.read_text().splitlines() + node.settings  # a recipe may have added some
            node.start(wait=False)
    return done.stdout


def follow(site, heading):
    """Returns what the commands of that section print."""
    assert SECTIONS[heading]
    return "".join(type_line(site, where, command) for where, command in SECTIONS[heading])
