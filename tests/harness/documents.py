"""Reads the Markdown of this repository's documents."""
import re
import textwrap

PROMPT = re.compile(r"(desk|[abc]\.example)\$ (.+)")


def split(text):
    """(the prose, the lines of the code blocks). A line that ends in a backslash is joined with the next one."""
    prose, code, is_fenced, may_begin_block = [], [], False, True
    for line in re.sub(r" *\\\n +", " ", text).splitlines():
        if line.lstrip().startswith("```"):
            is_fenced = not is_fenced
        elif is_fenced or may_begin_block and line.startswith("    "):
            code.append(line.strip())
        else:
            prose.append(line)
            may_begin_block = not line.strip()
    return "\n".join(prose), code


def spans(text):
    """What the prose has in backquotes."""
    return [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", split(text)[0])]


def sections(text):
    """Heading -> the lines of the code blocks between it and the next heading."""
    _, *parts = re.split(r"(?m)^#+ (.*)\n", text)
    return {heading: split(body)[1] for heading, body in zip(parts[::2], parts[1::2])}


def files(text):
    """Name -> content, for each code block that follows "`NAME`:"."""
    return {name: textwrap.dedent(block) for name, block in re.findall(r"`(\S+)`:\n\n((?:    .*\n)+)", text)}


def fenced(text, language):
    """The content of the text's one code block in that language."""
    [code] = re.findall(rf"(?ms)^```{language}\n(.*?)^```", text)
    return code


def prompted(lines):
    """(where, command) for each line `WHERE$ COMMAND`. deploy/test_manual.py runs these."""
    return [found.groups() for found in map(PROMPT.fullmatch, lines) if found]


def examples(text):
    """(a command that follows `desk$`, the output below it)"""
    return re.findall(r"(?m)^    desk\$ ((?:.*\\\n)*.*)\n((?:    (?!desk\$).*\n)*)", text)
