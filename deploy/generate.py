#!/usr/bin/env python3
"""Writes every document that is made from a table in the code. Commands and settings come from what the program WEIR prints.

    generate.py WEIR            writes the references in docs/ and the alerts; `make docs` runs this
    generate.py WEIR --check    writes nothing, and fails if one of these files is stale
    generate.py WEIR --man DIR  writes the man pages and the bash completion to DIR, for the package"""
import argparse
import json
import re
import runpy
import subprocess
import sys
import textwrap
from collections import namedtuple
from pathlib import Path

from monitoring import table

ROOT = Path(__file__).resolve().parent.parent

COMMANDS_HEAD = """# Commands

<!-- `make docs` writes this page from tools/cli/commands.def and the flags of each command. -->

This page has what `weir COMMAND --help` prints. A command that is "like" one of Kafka's scripts takes the same
flags. It also runs under the script's name: the package has these names in `/usr/lib/weir/bin`.

| environment variable | gives the default of |
|---|---|
| `WEIR_BOOTSTRAP_SERVERS` | `--bootstrap-server` |
| `WEIR_COMMAND_CONFIG` | `--command-config` |
| `WEIR_PROFILE` | `--profile`, which [stands for both](manual.md#work-with-several-clusters). Kafka's scripts ignore this variable |

Wherever a command reads a file, a pipe works too: `<(…)`, `/dev/stdin` or a FIFO. That keeps a password off the disk. The command reads the pipe once,
to its end. A node takes its settings file from a pipe, but not its key stores, because it reads those again while it runs.

{exit_codes}

Every command takes these flags, unless it lists another meaning:

{common_flags}
## Short forms

The commands for topics, records, groups, users, ACLs, quotas and profiles also take their action and the name as words: `weir topics create orders`,
`weir produce orders`, `weir groups describe billing`, `weir acls list alice`. Without either, as in
`weir topics`, the action is `list`. Put flags after the words, because some flags take several values. Other usual words for an action work
too, such as `add` for `create`, `remove` for `delete`, and `show` for `describe`.

A short form does what its flags do, with these differences:

- The word is the name of one topic, and never a regular expression.
- Only `weir topics create` creates the topic. If it is missing, the other commands fail and suggest a similar name.
- In `weir acls`, the word `alice` stands for `User:alice`, and a terminal gets a table.
- `weir acls remove` asks before it removes all ACLs of a user, or all ACLs of a resource.

Kafka's scripts have no short forms.

## All commands

"""
EXIT_CODES = """\
A command exits with 0 if it has succeeded, with 1 if it has failed, and with 2 if its arguments are wrong.
`weir server` also exits with 75 if a later start may succeed, as when a host name can't be resolved yet, and
with 78 if its settings are wrong. `weir status` exits with 0, 1, 2 or 3 for OK, warning, critical and unknown.
If the reader of a pipe has seen enough, as `head` has, a command ends silently with 141."""

SETTINGS_HEAD = """# Settings

<!-- `make docs` writes this page from config/config.def. -->

Names and meanings are Apache Kafka's, unless a setting says "weir only". `weir settings WORD` prints those that
have WORD in their names. The manual says [how to change a setting](manual.md#change-a-setting).

{contents}
"""
# The value of "of" in `weir settings --json` -> the heading, and the text below it.
SETTINGS_KINDS = {
    "server.properties": ("Nodes", """\
These are the lines of `server.properties`. `cluster.nodes`, `cluster.join` and `secure` replace some of the
defaults, such as those of listeners and replication factors. The column "update" says how a setting changes:

- **read-only**: in the file, with a restart of the node.
- **per-broker**: also with `weir configs` while the node runs, for one broker at a time.
- **cluster-wide**: also with `weir configs` for all brokers at once."""),
    "topic": ("Topics", """\
`weir configs --entity-type topics` changes these. For most of them, a setting of the node gives the default,
as `log.retention.ms` does for `retention.ms`."""),
    "group": ("Groups", "`weir configs --entity-type groups` changes these."),
    "metrics": ("Subscriptions to client metrics", "`weir configs --entity-type client-metrics` changes these."),
}
UNUSED_HEAD = "Settings of Kafka that weir doesn't use"

FUNCTIONS_HEAD = """# SQL functions

<!-- `make docs` writes this page from sql/functions/functions.def. -->

These are the functions of [`weir sql`](sql.md). Names and meanings are ksqlDB's, except for the window
functions and those that say "weir only". Positions count from 1.

| notation | meaning |
|---|---|
| `[x INTEGER]`, `x STRING...` | The argument may be left out, or repeated. |
| `x STRING?` | It may be NULL. Any other NULL makes the result NULL, or makes an aggregate skip the row. |
| `T`, `K` | Any type, but the same one throughout the call. `ANY` needn't be the same. |
| `NUMBER`, `WHOLE` | Any type of number; INTEGER or BIGINT. Any number also serves as a DOUBLE. |
| `TEXT` | STRING or BYTES. |
| `MOMENT` | A TIMESTAMP, or a BIGINT of milliseconds such as ROWTIME. |
| `UNIT` | One of the words MILLISECONDS, SECONDS, MINUTES, HOURS and DAYS. |
| `pattern`, `regex` | The syntax is that of Java's DateTimeFormatter and Pattern. |
| `zone` | A name such as `'Europe/London'`, or an offset such as `'+02:00'`. The default is UTC. |

A continuous query over a table can use only the aggregates that say "also for tables".

"""

APIS_MARK = "<!-- `make docs` writes the rest of this page from broker/api/handlers.def and proto/schema. -->\n"
OWN_API_FIRST = 0x7000
LISTENERS = {"ON_BROKER": "brokers", "ON_CONTROLLER": "controllers", "ON_BOTH": "both"}

MAN_COMMANDS = r""".TH WEIR 1 "" "weir {version}" "User Commands"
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
{exit_codes}
.SH ENVIRONMENT
.TP
.B WEIR_BOOTSTRAP_SERVERS
the default of \-\-bootstrap\-server
.TP
.B WEIR_COMMAND_CONFIG
the default of \-\-command\-config
.TP
.B WEIR_PROFILE
the default of \-\-profile, except under the names of Kafka's scripts
.SH FILES
.TP
.I ~/.config/weir/profiles/NAME.properties
a profile: the address of a cluster, and the settings of the client. XDG_CONFIG_HOME replaces ~/.config
.TP
.I /etc/weir/server.properties
settings of the service
.TP
.I /var/lib/weir
records and metadata
.TP
.I /usr/share/doc/weir/docs
the manual for operators, and the other documents
.SH SEE ALSO
.BR weir.properties (5),
.BR systemctl (1),
https://kafka.apache.org/documentation/
"""

# Left-aligned: a line with the long name of a Java class cannot be justified.
MAN_SETTINGS = r""".TH WEIR.PROPERTIES 5 "" "weir {version}" "File Formats"
.\" Since groff 1.23, each paragraph takes its adjustment from AD.
.ds AD l
.ad l
.SH NAME
weir.properties \- settings of a node of weir, of topics, groups and metrics subscriptions
.SH DESCRIPTION
Each line of server.properties is name=value. The settings of topics, groups and metrics subscriptions are changed with
.BR "weir configs" .
{settings}.SH SEE ALSO
.BR weir (1)
"""

COMPLETION = r"""# Completes the commands, actions, flags and profiles of weir(1).
_weir() {{
    local word=${{COMP_WORDS[COMP_CWORD]}} words
    case "${{COMP_WORDS[*]:1:COMP_CWORD-1}} " in
    *" --profile " | "profiles remove ")
        words=$(command ls "${{XDG_CONFIG_HOME:-$HOME/.config}}/weir/profiles" 2>/dev/null | sed -n 's/^\([A-Za-z0-9._-]*\)\.properties$/\1/p') ;;
{cases}    ' ') words="{names}" ;;
    esac
    [[ $word == -* ]] || words=${{words%%--*}} # flags only if one was begun; without any word, files
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}}
complete -o default -F _weir weir
"""

# flags: [(flag, what it does)]; forms: [(short form, what it stands for)]
Command = namedtuple("Command", "family name summary description flags forms")


# ---- what the program says ----

def output_of(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def read_commands(weir):
    family = None
    for line in output_of(weir, "help").splitlines():
        if not line.startswith("  "):
            family = line
            continue
        name, summary = re.split(r"  +", line.strip(), maxsplit=1)
        first, *lines = output_of(weir, *name.split(), "--help").splitlines()
        rows = [tuple(re.split(r"  +", row.strip(), maxsplit=1)) for row in lines if re.match(r"  \S", row)]
        forms = [row for row in rows if row[0].startswith("weir ")]
        yield Command(family, name, summary, first.split(": ", 1)[1], [row for row in rows if row not in forms], forms)


def read_settings(weir):
    return json.loads(output_of(weir, "settings", "--json"))


# ---- docs/ ----

def markdown(text):
    """Escapes what Markdown would take for markup, except in `code`."""
    return re.sub(r"`[^`]*`|([\\*<\[$])", lambda found: "\\" + found[1] if found[1] else found[0], text)


def markdown_table(columns, rows):
    def line(cells):
        return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"

    return line(columns) + "|---" * len(columns) + "|\n" + "".join(map(line, rows))


def anchor(heading):
    """The name by which a link leads to a heading, as GitHub makes it."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def link(text, heading):
    return f"[{text}](#{anchor(heading)})"


def flags_table(flags):
    heading = "flag" if all(flag.startswith("-") for flag, _ in flags) else "action or flag"
    return markdown_table([heading, "what it does"], [(f"`{flag}`", markdown(what)) for flag, what in flags])


def commands_page(commands):
    common = [flag for flag in commands[0].flags if all(flag in c.flags or f"{flag[0]} N" in dict(c.flags) for c in commands)]
    text = COMMANDS_HEAD.format(exit_codes=EXIT_CODES, common_flags=flags_table(common))
    for family in dict.fromkeys(c.family for c in commands):
        rows = [(link(f"`{c.name}`", f"weir {c.name}"), markdown(c.summary)) for c in commands if c.family == family]
        text += markdown_table([family, ""], rows) + "\n"
    for c in commands:
        own = [flag for flag in c.flags if flag not in common]
        text += f"## weir {c.name}\n\n{markdown(c.description[0].upper() + c.description[1:])}.\n\n"
        if c.forms:
            text += markdown_table(["short form", "stands for"], [(f"`{short}`", f"`{long}`") for short, long in c.forms]) + "\n"
        text += flags_table(own) + "\n" if own else ""
    return text.rstrip() + "\n"


def settings_table(rows, columns):
    def cells(row):
        default = {None: "none", "": "empty"}.get(row["default"], f"`{row['default']}`")
        values = (row["values"] or "").replace(",", ", ")
        return {"setting": f"`{row['name']}`", "of": row["of"], "what it does": markdown(row["what"]), "update": row["update"],
                "default": default.replace(",", "`, `"), "type": row["type"] + (f": {values}" if values else "")}

    return markdown_table(columns, [[cells(row)[column] for column in columns] for row in rows])


def settings_page(settings):
    sections = {}
    for of, (heading, introduction) in SETTINGS_KINDS.items():
        columns = ["setting", "what it does", "default", "type"] + ["update"] * (of == "server.properties")
        if rows := [row for row in settings if row["of"] == of and row["used"]]:
            sections[heading] = f"{introduction}\n\n{settings_table(rows, columns)}"
    sections[UNUSED_HEAD] = settings_table([row for row in settings if not row["used"]], ["setting", "of", "what it does", "default"])
    contents = "\n".join(f"- {link(heading, heading)}" for heading in sections)
    return SETTINGS_HEAD.format(contents=contents) + "".join(f"\n## {heading}\n\n{text}" for heading, text in sections.items())


def compatibility_page():
    """The page as it is, with a new table of APIs at its end."""
    generator = runpy.run_path(str(ROOT / "proto/gen.py"))
    schema = generator["Schema"]()
    for path in (ROOT / "proto/schema").glob("*.msg"):
        schema.read(path)
    apis = sorted((int(api["key"]), api["name"], generator["stable_versions"](api)) for api in schema.apis)
    served = dict(re.findall(r"(?m)^X\((\w+), (\w+)", (ROOT / "broker/api/handlers.def").read_text(encoding="utf-8")))
    rows = [(str(key), name, f"{versions[0]}–{versions[-1]}" if len(versions) > 1 else str(versions[0]), LISTENERS[served[name]])
            for key, name, versions in apis if name in served and key < OWN_API_FIRST]
    missing = ", ".join(name for _, name, _ in apis if name not in served)
    own = ", ".join(name for key, name, _ in apis if key >= OWN_API_FIRST)
    by_hand, _ = (ROOT / "docs/compatibility.md").read_text(encoding="utf-8").split(APIS_MARK)
    return "\n".join([by_hand + APIS_MARK, markdown_table(["key", "API", "versions", "served by"], rows),
                      textwrap.fill(f"**Not served:** {missing}.", 110) + "\n",
                      textwrap.fill(f"**weir's own**, which only its nodes and tools see: {own}.", 110) + "\n"])


def functions_page():
    source = (ROOT / "sql/functions/functions.def").read_text(encoding="utf-8")
    sections = {}
    for category, name, signature, what in re.findall(r'(?m)^[A-Z]+\(([\w ]+), (\w+), \w+,\s+"(.*?)",\s+(".*?")[,)]', source):
        forms = "<br>".join(f"`{name}{form}`" for form in signature.split(" | "))
        sections.setdefault(category, []).append((forms, markdown(json.loads(what))))
    contents = "".join(f"- {link(heading, heading)}\n" for heading in sections)
    return FUNCTIONS_HEAD + contents + "".join(
        f"\n## {heading}\n\n{markdown_table(['function', 'result'], rows)}" for heading, rows in sections.items())


def references(weir):
    """Path in the repository -> its text."""
    return {"docs/commands.md": commands_page(list(read_commands(weir))),
            "docs/settings.md": settings_page(read_settings(weir)),
            "docs/compatibility.md": compatibility_page(),
            "docs/sql-functions.md": functions_page(),
            "docs/metrics.md": table.metrics_page(),
            "deploy/monitoring/alerts.yml": table.alerts()}


# ---- the package ----

def roff(text):
    return r"\&" + text.replace("\\", r"\e").replace("-", r"\-")


def roff_list(entries):
    return "".join(f".TP\n.B {roff(name)}\n{roff(what)}\n" for name, what in entries)


def completion(commands):
    """After the first word of a command come its actions and second words, and after those only flags."""
    flags, actions = {}, {}
    for c in commands:
        first, *second = c.name.split()
        flags[c.name] = [word for flag, _ in c.flags for word in re.findall(r"--[a-z.-]+", flag)]
        of_forms = [word for short, _ in c.forms for word in re.findall(r"^weir \S+ \[?([a-z-]+)", short)]
        of_rows = [flag for flag, _ in c.flags if not flag.startswith("-")]
        actions.setdefault(first, []).extend(second or of_forms + of_rows)
    cases = "".join(f'    "{name} ") words="{" ".join(actions[name] + flags.get(name, []))}" ;;\n' for name in actions if actions[name])
    cases += "".join(f'    "{name} "*) words="{" ".join(flags[name])}" ;;\n' for name in sorted(flags, reverse=True))
    return COMPLETION.format(cases=cases, names=" ".join(dict.fromkeys(c.name.split()[0] for c in commands)))


def package_files(weir):
    """File name -> its text."""
    commands, settings, version = list(read_commands(weir)), read_settings(weir), output_of(weir, "--version").split()[1]
    of_commands = "".join(f".SS weir {roff(c.name)}\n{roff(c.description)}\n{roff_list(c.forms + c.flags)}" for c in commands)
    of_settings = "".join(
        f".SH {heading.upper()}\n" +
        roff_list((row["name"], f"{row['what']} Default: {row['default'] or 'none'}.") for row in settings if row["of"] == of)
        for of, (heading, _) in SETTINGS_KINDS.items())
    return {"weir.1": MAN_COMMANDS.format(version=version, commands=of_commands, exit_codes=roff(EXIT_CODES.replace("`", ""))),
            "weir.properties.5": MAN_SETTINGS.format(version=version, settings=of_settings),
            "weir-console.1": ".so man1/weir.1\n",
            "weir.bash-completion": completion(commands)}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir", metavar="WEIR")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--man", metavar="DIR", type=Path)
    arguments = parser.parse_args()
    directory, files = (arguments.man, package_files(arguments.weir)) if arguments.man else (ROOT, references(arguments.weir))
    if not arguments.check:
        for name, text in files.items():
            (directory / name).write_text(text, encoding="utf-8")
    elif stale := [name for name, text in files.items() if (directory / name).read_text(encoding="utf-8") != text]:
        sys.exit(f"not up to date: {', '.join(stale)}; run `make docs`")


if __name__ == "__main__":
    main()
