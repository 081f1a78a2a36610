#!/usr/bin/env python3
"""Writes the man pages and the bash completion from what `weir help` and `weir COMMAND --help` print.

    help_pages.py WEIR DIR      writes weir.1, weir-console.1, weir.properties.5 and weir.bash-completion to DIR"""
import json
import re
import subprocess
import sys

MAN = r""".TH WEIR 1 "" "weir {version}" "User Commands"
.SH NAME
weir \- broker that speaks Kafka's protocol, and its tools
.SH SYNOPSIS
.B weir
.I COMMAND
.RI [ FLAGS ]
.SH DESCRIPTION
Most commands do what one of Kafka's scripts does, with the same flags. /usr/lib/weir/bin has them under the names of these scripts.
.SH COMMANDS
{commands}.SH EXIT STATUS
0: success. 1: the command failed, and a message says why. 2: wrong arguments.
.B weir server
also exits with 75 if a host name can't be resolved yet, so that it may start later, and with 78 if its settings are wrong.
.B weir status
exits with 0, 1, 2 or 3 for OK, warning, critical and unknown.
.SH ENVIRONMENT
.TP
.B WEIR_BOOTSTRAP_SERVERS
the default of \-\-bootstrap\-server
.SH FILES
.TP
.I /etc/weir/server.properties
settings of the service
.TP
.I /var/lib/weir
records and metadata
.SH SEE ALSO
.BR weir.properties (5),
.BR systemctl (1),
https://kafka.apache.org/documentation/
"""

SETTINGS = r""".TH WEIR.PROPERTIES 5 "" "weir {version}" "File Formats"
.SH NAME
weir.properties \- settings of a node of weir, of topics, groups and metrics subscriptions
.SH DESCRIPTION
Each line of server.properties is name=value. The settings of topics, groups and metrics subscriptions are changed with
.BR "weir configs" .
{settings}.SH SEE ALSO
.BR weir (1)
"""

COMPLETION = r"""# Completes the commands and flags of weir(1).
_weir() {{
    local word=${{COMP_WORDS[COMP_CWORD]}} words
    case "${{COMP_WORDS[*]:1:COMP_CWORD-1}} " in
{cases}    ' ') words="{names}" ;;
    esac
    [[ $word == -* || $words != -* ]] || words= # files, unless a flag was begun
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}}
complete -o default -F _weir weir
"""


def answer(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def roff(text):
    return r"\&" + text.replace("\\", r"\e").replace("-", r"\-")


def commands(weir):
    """(name, summary, [(flag, what it does)]) of each command."""
    for line in answer(weir, "help").splitlines():
        if line.startswith("  "):
            name = re.match(r"  (\S+(?: \S+)?)  ", line)[1]
            first, _, *flags = answer(weir, *name.split(), "--help").splitlines()
            yield name, first.split(": ", 1)[1], [re.split(r"  +", flag.strip(), maxsplit=1) for flag in flags if flag]


def settings(weir):
    """A section for each kind of settings."""
    rows, text = json.loads(answer(weir, "settings", "--json")), ""
    for of in dict.fromkeys(row["of"] for row in rows):
        text += f".SH SETTINGS OF {roff(of.upper())}\n"
        for row in rows:
            if row["of"] == of:
                text += f".TP\n.B {roff(row['name'])}\n{roff(row['what'])} Default: {roff(row['default'] or 'none')}.\n"
    return text


def main():
    weir, to = sys.argv[1:]
    rows = list(commands(weir))
    text = ""
    for name, summary, flags in rows:
        text += f".SS weir {roff(name)}\n{roff(summary)}\n"
        text += "".join(f".TP\n.B {roff(flag)}\n{roff(' '.join(what))}\n" for flag, *what in flags)
    words = {}
    for name, _, flags in rows:
        first, *second = name.split()
        if second:
            words.setdefault(first, []).extend(second)
        words[name] = [word for flag, *_ in flags for word in re.findall(r"--[a-z.-]+", flag)]
    cases = "".join(f'    "{name} "*) words="{" ".join(words[name])}" ;;\n' for name in sorted(words, reverse=True))
    names = " ".join(dict.fromkeys(name.split()[0] for name, *_ in rows))
    with open(f"{to}/weir.1", "w") as f:
        f.write(MAN.format(version=answer(weir, "--version").split()[1], commands=text))
    with open(f"{to}/weir.properties.5", "w") as f:
        f.write(SETTINGS.format(version=answer(weir, "--version").split()[1], settings=settings(weir)))
    with open(f"{to}/weir-console.1", "w") as f:
        f.write(".so man1/weir.1\n")
    with open(f"{to}/weir.bash-completion", "w") as f:
        f.write(COMPLETION.format(cases=cases, names=names))


main()
